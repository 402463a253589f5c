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

_HINT = re.compile(
    r"Sanitizer: |ERROR: libFuzzer: |: runtime error: |Assertion (?:[`']|failed: )"
    r"|terminate called |uncaught exception of | panicked at |has overflowed its stack"
    r"|memory allocation of |panic(?: serving \S+)?: |fatal error: |SIG[A-Z]+: |WARNING: DATA RACE"
    r"|--- FAIL: "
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
    sanitizers.assertion,
    sanitizers.exception,
    rust.panic,
    rust.overflow,
    rust.allocation,
)
"""The parsers of the messages that a program prints before it aborts."""
_GO_CRASHES = (go.panic, go.fatal)
_SANITIZER_EXIT = re.compile(r" in __sanitizer::(?:Abort|Die)\b")
_STACK = re.compile(r"(?: {4})?#0 +(?:0x|\S+ \S+ \()|stack backtrace:$")
_OF_STACK = re.compile(r"#\d+ +0x|\d+: +\S|at \S+:\d|\S+\.(?:go|s):\d|SUMMARY: ")
TRAILING_LINES = 4
"""The number of lines after a report's last frame that are kept as its text."""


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
        if start.parser is rust.panic:
            end = start.at
    return best


def _starts(lines: Sequence[str]) -> Iterator[_Start]:
    """Yield the lines that look like the start of a report, the last one first."""
    count, goroutine_at = 0, len(lines) + go.MAX_PREAMBLE
    for at in reversed(range(len(lines))):
        line = lines[at][:MAX_HEADER]
        if "goroutine " in line and go.GOROUTINE.search(line):
            goroutine_at = at
        if not _HINT.search(line):
            continue
        # The pattern of an assertion is slow on a long line that it does not match.
        skipped = None if line.endswith("' failed.") else sanitizers.ASSERTION
        matches = ((it.search(line), parser) for it, parser in _PARSERS if it is not skipped)
        for match, parser in matches:
            if match is None:
                continue
            if parser not in _GO_CRASHES or goroutine_at - at < go.MAX_PREAMBLE:
                yield _Start(at, match, parser)
                count += 1
            break
        if count >= MAX_REPORTS:
            return


def _causes(start: _Start, failure: Failure, later: _Start, effect: Failure) -> bool:
    """Return whether the report at `later` only follows from the one at `start`."""
    between = later.at - start.at
    if later.parser is go.failed_test:
        return start.parser is go.race and effect.message.startswith("race detected")
    if later.parser is go.panic:
        # A panic in a deferred function is printed, indented, below the one that it interrupted.
        is_nested = later.match.start() > start.match.start() or "[recovered" in start.match[0]
        return start.parser is go.panic and between <= 2 and is_nested
    if between > MAX_DISTANCE:
        return False
    if rust.is_secondary(effect):
        return failure.tool == rust.RUST
    aborts = start.parser in _ABORTING or _SANITIZER_EXIT.search(effect.text) is not None
    return aborts and sanitizers.is_abort(later.match.string)


def _parsed(start: _Start, lines: Sequence[str], end: int) -> Failure | None:
    """Parse a report from the first reading of the log's prefixes that yields a stack."""
    failures = []
    following = lines[start.at + 1 : end]
    if start.parser is go.failed_test:
        earlier = lines[max(start.at - MAX_DISTANCE, 0) : start.at]
        following = [*go.logged_before(start.match, earlier), *following]
    for own in _readings(start, following):
        shown = _cut([start.match.string[start.match.start() :], *own])
        bare = [line.strip() for line in shown]
        if start.parser in _GO_CRASHES and not go.has_stack(bare):
            continue
        failure = start.parser(start.match, bare)
        last = max((at for at, line in enumerate(bare) if _OF_STACK.match(line)), default=0)
        is_test = start.parser is go.failed_test  # its last message may have many lines
        text = "\n".join(shown[: go.end_of_test(bare) if is_test else last + 1 + TRAILING_LINES])
        failures.append(dataclasses.replace(failure, text=text[:MAX_TEXT]))
        if len(failure.frames) > 1:
            break
    return max(failures, key=lambda it: (len(it.frames), bool(it.message)), default=None)


def _cut(lines: list[str]) -> list[str]:
    """Return the lines up to a sanitizer's summary, after which libFuzzer prints the input."""
    ends = (at for at, line in enumerate(lines) if line.lstrip().startswith("SUMMARY: "))
    return lines[: next(ends, len(lines)) + 1]


def _readings(start: _Start, lines: Sequence[str]) -> Iterator[list[str]]:
    """Yield the lines after a report's first one, without their log prefix.

    The first reading has only the lines of the same writer. Later ones allow the prefix to vary.
    """
    is_go = start.parser in _GO_CRASHES
    stack = go.GOROUTINE if is_go else _STACK
    first = next(filter(None, map(stack.search, lines[: go.MAX_PREAMBLE])), start.match)
    # A logger or a test runner may put words of its own before the first line.
    anchors = (first,) if is_go else (start.match, first)
    prefixes = dict.fromkeys(it.string[: it.start()].rstrip() for it in anchors)
    for before in prefixes:
        if not before or len(before) > MAX_PREFIX:
            continue
        for pattern in (writer_pattern(before), shape(before, ())):
            prefix = re.compile(f"{pattern} ?")
            if own := [line[found.end() :] for line in lines if (found := prefix.match(line))]:
                yield own
    yield list(lines)
