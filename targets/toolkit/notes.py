"""Lets a check record what it sends to its subject, so that a crash report can show it."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterator
from typing import Final

from fuzzfarm.targets.toolkit.oracles import shown

HEADING: Final = "Notes of the check:"
"""The line that precedes the notes in the text of a failure."""
SENT: Final = ("Login", "Request")
"""The labels of the commands in the transcript of HTTP exchanges."""
_EXCHANGE: Final = (
    r"(?m)^(?: *\| )?"  # the margin of an exception group
    r"(?:(Login|Request): {2,}(?=curl |printf )|(Response): | {10}(?=Set \w+ to the token))(.*)\n?"
)
_sink: Callable[[str], object] | None = None
_preparations: Final[list[Callable[[], None]]] = []


def note(label: str, value: object) -> None:
    """Record a value for the report of a crash, such as `note("sent", request)`.

    Notes are recorded only while an input is replayed, so they cost almost nothing during fuzzing.
    For a value that is expensive to compute, pass a function without parameters that returns it.
    """
    if _sink is not None:
        _sink(f"{label}: {shown(value() if callable(value) else value)}")


def is_recording() -> bool:
    """Return whether notes are recorded, for a check that must prepare a value in advance."""
    return _sink is not None


def record_with(sink: Callable[[str], object] | None) -> None:
    """Pass each later note of this process to `sink` as one line; None stops that."""
    global _sink  # noqa: PLW0603 - a check has no other way to reach the replay
    while sink is not None and _preparations:
        _preparations.pop()()
    _sink = sink


@contextlib.contextmanager
def copied_to(receive: Callable[[str], object]) -> Iterator[None]:
    """Within this context, also pass each recorded note to a second function."""
    usual = _sink
    if usual is not None:
        record_with(lambda line: (receive(line), usual(line)))
    try:
        yield
    finally:
        record_with(usual)


def before_recording(prepare: Callable[[], None]) -> None:
    """Call `prepare` once, before the first note of this process is recorded."""
    _preparations.append(prepare)


def split(text: str) -> tuple[list[str], str]:
    """Return the notes at the beginning of a failure's text, and the rest of that text."""
    if not text.startswith(f"{HEADING}\n"):
        return [], text
    block, _, rest = text.partition("\n\n")
    return [line.strip() for line in block.splitlines()[1:]], rest


def exchanges(text: str) -> list[tuple[str, str]]:
    """Return the label and the text of each line of the HTTP exchanges in a failure's text."""
    lines = [(sent or received, rest) for sent, received, rest in re.findall(_EXCHANGE, text)]
    return lines if any(label in SENT for label, _ in lines) else []


def without_exchanges(text: str) -> str:
    """Return a failure's text without the lines of its HTTP exchanges."""
    return re.sub(_EXCHANGE, "", text) if exchanges(text) else text
