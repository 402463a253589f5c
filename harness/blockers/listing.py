"""Formats the blockers and the functions that were never called for a terminal."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.blockers.results import Measurement

CODE_COLUMNS: Final = 88
_INDENT: Final = " " * 9


def lines(result: Measurement, most: int | None) -> Iterator[str]:
    """Yield both lists, with at most `most` entries in each. Native code has no blockers."""
    if result.has_python:
        yield from _blockers(result, most)
    yield from _uncalled(result, most)


def _blockers(result: Measurement, most: int | None) -> Iterator[str]:
    yield ""
    if result.blockers:
        yield "Conditions that were reached but never passed, by the statements that they guard:"
    else:
        yield "No reached condition guards code that never ran."
    for blocker in result.blockers[:most]:
        place = _printable(f"{blocker.file}:{blocker.line} in {blocker.function}")
        yield f"{blocker.guarded:>7,}  {place}: {blocker.outcome}"
        code = _printable(blocker.code)
        yield _INDENT + (code if len(code) <= CODE_COLUMNS else f"{code[: CODE_COLUMNS - 3]}...")
        if blocker.calls:
            yield f"{_INDENT}leads to {', '.join(blocker.calls)}"
    yield from _rest(len(result.blockers), most)


def _uncalled(result: Measurement, most: int | None) -> Iterator[str]:
    yield ""
    if not result.has_python:
        heading = "Functions that were never called, by their lines:"
        yield heading if result.uncalled else "No function was left uncalled."
    elif result.uncalled:
        yield "Public functions that were never called, by the statements that they reach:"
    else:
        yield "No public function was left uncalled."
    for function in result.uncalled[:most]:
        yield _printable(
            f"{function.reachable:>7,}  {function.name}  {function.file}:{function.line}"
        )
    yield from _rest(len(result.uncalled), most)


def _rest(count: int, most: int | None) -> Iterator[str]:
    if most is not None and count > most:
        yield f"{_INDENT}and {count - most:,} more; --top 0 lists all"


def _printable(text: str) -> str:
    """Escape the control characters that source code and file names may contain."""
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)
