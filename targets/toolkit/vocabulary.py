"""Words of the subject's own code, for grammars: empty until an engine has read the code."""

from __future__ import annotations

from collections.abc import Callable, Iterable

_words: tuple[bytes, ...] = ()
_listeners: list[Callable[[], None]] = []


def words() -> tuple[bytes, ...]:
    """What the subject compares with or looks up: keywords, options, magic bytes; may be empty.

    The result changes when the subject imports another module during an execution.
    """
    return _words


def set_words(words_: Iterable[bytes]) -> None:
    """Replace the words of this process."""
    global _words  # noqa: PLW0603 - one subject per process, and grammars have no other parameter
    _words = tuple(words_)
    for listener in _listeners:
        listener()


def listen(listener: Callable[[], None]) -> None:
    """Call a function whenever the words have changed."""
    _listeners.append(listener)
