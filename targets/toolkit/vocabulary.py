"""Words extracted from the subject's code, for use in grammars. An engine supplies them."""

from __future__ import annotations

from collections.abc import Callable, Iterable

_words: tuple[bytes, ...] = ()
_listeners: list[Callable[[], None]] = []

SAMPLE = b"\xfe\xffsample:"
"""The beginning of a seed for a Hypothesis test that is no test case, but one string to draw."""


def words() -> tuple[bytes, ...]:
    """Return the constants that the subject compares or looks up, such as keywords or magic bytes.

    The result may be empty. It changes when the subject imports another module during an execution.
    """
    return _words


def set_words(words_: Iterable[bytes]) -> None:
    """Replace the words of this process."""
    global _words  # noqa: PLW0603 - one subject per process, and grammars have no other parameter
    _words = tuple(words_)
    for listener in _listeners:
        listener()


def listen(listener: Callable[[], None]) -> None:
    """Register a function to be called whenever the words change."""
    _listeners.append(listener)
