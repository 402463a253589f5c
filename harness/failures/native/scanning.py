"""Finds the last native report in a log, and passes its lines to the right parser."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Iterator, Sequence

from fuzzfarm.harness.failures.failure import MAX_TEXT, Failure
from fuzzfarm.harness.failures.log_prefixes import MAX_PREFIX, shape, writer_pattern
from fuzzfarm.harness.failures.native import go, rust, sanitizers

MAX_REPORTS = 50
"""The number of reports at the end of a log that are examined."""
MAX_DISTANCE = 1000
"""The maximum number of lines between a message and the abort that it caused."""
MAX_HEADER = 2000
"""The number of characters of a line in which the start of a report is looked for."""

HINT = re.compile(
    r"Sanitizer: |ERROR: libFuzzer: |: runtime error: |Assertion (?:[`']|failed: )|terminate called "
    r"|uncaught exception of | panicked at |has overflowed its stack|memory allocation of "
    r"|panic(?: serving \S+)?: |fatal error: |SIG[A-Z]+: |WARNING: DATA RACE|--- FAIL: "
)
"""A quick test for the lines that may begin a report."""

Parser = Callable[[re.Match[str], Sequence[str]], Failure]
_PARSERS: tuple[tuple[re.Pattern[str], Parser], ...] = (
    (rust.PANIC, rust.panic),
    (sanitizers.SANITIZER, sanitizers.sanitizer),
    (sanitizers.FUZZER, sanitizers.fuzzer),
    (go.PANIC, go.panic),
    (sanitizers.UNDEFINED, sanitizers.undefined),
    (sanitizers.ASSERTION, sanitizers.assertion),
    (sanitizers.OTHER_ASSERTION, sanitizers.assertion),
    (sanitizers.EXCEPTION, sanitizers.exception),
    (rust.OVERFLOW, rust.overflow),
    (rust.ALLOCATION, rust.allocation),
    (go.FATAL, go.fatal),
    (go.RACE, go.race),
    (go.FAILED_TEST, go.failed_test),
)
_ABORTING = (
    *(sanitizers.assertion, sanitizers.exception),
    *(rust.panic, rust.overflow, rust.allocation),
)
"""The parsers of the messages that a program prints before it aborts."""
_GO_CRASHES = (go.panic, go.fatal)


@dataclasses.dataclass(frozen=True, slots=True)
class _Start:
    """The first line of a report. Its log prefix is the text before `match`."""

    at: int
    match: re.Match[str]
    parser: Parser


def last_report(lines: Sequence[str]) -> tuple[int, Failure] | None:
    """Return the line index and the failure of the last report, or None if there is none.

    A report that only follows from an earlier one, such as the abort after a panic, yields to it.
    """
    best: tuple[int, Failure] | None = None
    later: _Start | None = None
    end = next_at = len(lines)
    for start in _starts(lines):
        # The stack of an abort belongs to the message before it.
        failure = _parsed(start, lines, end if start.parser in _ABORTING else next_at)
        if failure is None:
            continue
        if best and later and not _causes(start, failure, later, best[1]):
            break
        best, later = (best[0] if best else start.at, failure), start
        if start.parser not in _GO_CRASHES:
            next_at = start.at
        if start.parser is rust.panic and not any(map(sanitizers.is_abort, lines[start.at : end])):
            end = start.at
    return best


def _starts(lines: Sequence[str]) -> Iterator[_Start]:
    """Yield the lines that look like the start of a report, the last one first."""
    count = 0
    for at in reversed(range(len(lines))):
        line = lines[at][:MAX_HEADER]
        if not HINT.search(line):
            continue
        matches = ((pattern.search(line), parser) for pattern, parser in _PARSERS)
        for match, parser in matches:
            if match is None:
                continue
            following = lines[at : at + go.MAX_PREAMBLE]
            if parser not in _GO_CRASHES or any(map(go.GOROUTINE.search, following)):
                yield _Start(at, match, parser)
                count += 1
            break
        if count >= MAX_REPORTS:
            return


def _causes(start: _Start, failure: Failure, later: _Start, effect: Failure) -> bool:
    """Return whether the report at `later` only follows from the one at `start`."""
    between = later.at - start.at
    if later.parser is go.failed_test:
        # After a race or inside a subtest, the test's own failure says nothing new.
        is_race = effect.message.startswith("race detected")
        return start.parser is go.race if is_race else False
    if later.parser is go.panic:
        return start.parser is go.panic and between <= 2  # a recovered panic was raised again
    if between > MAX_DISTANCE:
        return False
    if rust.is_secondary(effect):
        return failure.tool == rust.RUST
    return sanitizers.is_abort(later.match.string) and start.parser in _ABORTING


def _parsed(start: _Start, lines: Sequence[str], end: int) -> Failure | None:
    """Parse a report from the first reading of the log's prefixes that yields a stack."""
    failures = []
    for own in _readings(start, lines[start.at + 1 : end]):
        shown = [start.match.string[start.match.start() :], *own]
        bare = [line.strip() for line in shown]
        if start.parser in _GO_CRASHES and not go.has_stack(bare):
            continue
        failure = start.parser(start.match, bare)
        failures.append(dataclasses.replace(failure, text="\n".join(shown)[:MAX_TEXT]))
    return next((it for it in failures if len(it.frames) > 1), None) or max(
        failures, key=lambda it: len(it.frames), default=None
    )


def _readings(start: _Start, lines: Sequence[str]) -> Iterator[list[str]]:
    """Yield the lines after a report's first one, without their log prefix.

    The first reading has only the lines of the same writer. The second allows the prefix to vary.
    """
    before = start.match.string[: start.match.start()]
    if start.parser in _GO_CRASHES:
        # A logger or the test runner may put words of its own before the message.
        before = _prefix_of_goroutine(before, lines)
    before = before.rstrip()
    if before and len(before) <= MAX_PREFIX:
        for pattern in (writer_pattern(before), shape(before, ())):
            prefix = re.compile(f"{pattern} ?")
            if own := [line[found.end() :] for line in lines if (found := prefix.match(line))]:
                yield own
    yield list(lines)


def _prefix_of_goroutine(before: str, lines: Sequence[str]) -> str:
    found = next(filter(None, map(go.GOROUTINE.search, lines[: go.MAX_PREAMBLE])), None)
    return found.string[: found.start()] if found else before
