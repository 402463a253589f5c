"""Formats the lists of a measurement for a terminal."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.measurement.blockers.results import Measurement, SuiteGaps

CODE_COLUMNS: Final = 88
INPUT_COLUMNS: Final = 240
_INDENT: Final = " " * 9


def lines(result: Measurement, most: int | None) -> Iterator[str]:
    """Yield the lists, with at most `most` entries in each. Native code has no blockers."""
    if result.suite is not None:
        yield from _weak_tests(result.suite, most)
        yield from _unimported(result.suite, most)
        yield from _uncalled(result, most)
        yield from _unvaried(result.suite, most)
        yield from _missed(result.suite, most)
        yield from _rejections(result.suite, most)
        yield from _blockers(result, most)
        return
    if result.has_python:
        yield from _blockers(result, most)
    yield from _uncalled(result, most)


def _weak_tests(suite: SuiteGaps, most: int | None) -> Iterator[str]:
    tests = suite.weak_tests
    if tests:
        yield from ("", "Tests that check little:")
    for test in tests[:most]:
        yield printable(f"{_INDENT}{test.name}: {test.problem}")
    yield from _rest(len(tests), most)


def _unimported(suite: SuiteGaps, most: int | None) -> Iterator[str]:
    if suite.unimported:
        yield from ("", "Modules that were never imported, by their statements:")
    for module in suite.unimported[:most]:
        yield printable(f"{module.statements:>7,}  {module.name}")
    yield from _rest(len(suite.unimported), most)


def _unvaried(suite: SuiteGaps, most: int | None) -> Iterator[str]:
    if suite.unvaried:
        yield from ("", "Optional parameters that never had another value than their default:")
    for function in suite.unvaried[:most]:
        call = f"{function.name}({', '.join(function.parameters)})"
        for line in textwrap.wrap(
            printable(call), CODE_COLUMNS, subsequent_indent="    ", break_long_words=False
        ):
            yield _INDENT + line
    yield from _rest(len(suite.unvaried), most)


def _missed(suite: SuiteGaps, most: int | None) -> Iterator[str]:
    if suite.missed:
        yield from ("", "Inputs that take branches which no property takes, and how many:")
    for missed in suite.missed[:most]:
        count = f"{len(missed.branches):,}"
        for branch in missed.branches if most is None else missed.branches[:1]:
            location = f"{branch.file}:{branch.line} in {branch.function}"
            yield printable(f"{count:>7}  {location}: {branch.outcome}")
            yield _INDENT + cut(branch.code, CODE_COLUMNS)
            count = ""
        yield f"{_INDENT}{missed.origin}: {one_line(missed.input)}"
    yield from _rest(len(suite.missed), most)


def _rejections(suite: SuiteGaps, most: int | None) -> Iterator[str]:
    if suite.rejections:
        yield from ("", "Rejections that no property triggers:")
    for rejection in suite.rejections[:most]:
        yield printable(f"{_INDENT}{rejection.file}:{rejection.line} in {rejection.function}")
        yield f"{_INDENT}  {cut(rejection.code, CODE_COLUMNS)}"
        if rejection.input:
            yield f"{_INDENT}  {rejection.origin}: {one_line(rejection.input)}"
    yield from _rest(len(suite.rejections), most)


def one_line(program: str) -> str:
    """Return a program without its line of imports, and without its middle if it is long."""
    statements = program.split("\n")
    text = printable("; ".join(statements[1:] or statements))
    if len(text) <= INPUT_COLUMNS:
        return text
    return f"{text[: INPUT_COLUMNS // 2]} ... {text[-INPUT_COLUMNS // 2 :]}"


def cut(text: str, columns: int) -> str:
    """Return the start of a text as one printable line."""
    text = printable(text)
    return text if len(text) <= columns else f"{text[: columns - 3]}..."


def _blockers(result: Measurement, most: int | None) -> Iterator[str]:
    yield ""
    if result.blockers:
        yield "Conditions that were reached but never passed, by the statements that they guard:"
    else:
        yield "No reached condition guards code that never ran."
    for blocker in result.blockers[:most]:
        place = printable(f"{blocker.file}:{blocker.line} in {blocker.function}")
        yield f"{blocker.guarded:>7,}  {place}: {blocker.outcome}"
        yield _INDENT + cut(blocker.code, CODE_COLUMNS)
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
        yield printable(
            f"{function.reachable:>7,}  {function.name}  {function.file}:{function.line}"
        )
    yield from _rest(len(result.uncalled), most)


def _rest(count: int, most: int | None) -> Iterator[str]:
    if most is not None and count > most:
        yield f"{_INDENT}and {count - most:,} more; --top 0 lists all"


def printable(text: str) -> str:
    """Escape the control characters that source code and file names may contain."""
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)
