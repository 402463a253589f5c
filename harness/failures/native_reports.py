"""Parses native crashes and hangs from the reports of faulthandler, sanitizers and gdb in a log."""

from __future__ import annotations

import dataclasses
import itertools
import re
from collections.abc import Sequence

from fuzzfarm.harness.failures.failure import Failure, from_death
from fuzzfarm.harness.failures.frames import DRIVER, LIBRARY, RUNNER, Sieve, is_library
from fuzzfarm.harness.failures.log_prefixes import MAX_LINE, plain_lines, shape, stripped

_FATAL = re.compile(
    r"(?P<before>.*?)(?:Fatal Python error: (?P<error>.+)|(?P<late>Timeout \(.+\)!)"
    r"|==\d+==\s*ERROR: (?P<tool>\w+Sanitizer): (?P<found>[\w-]+).*"
    r"|(?:Program|Thread .+) (?:received|terminated with) signal (?P<signal>SIG\w+), .+"
    r"|Current thread 0x\w+.* \(most recent call first\):)"
)
_SIGNALS = {
    "Segmentation fault": "SIGSEGV",
    "Bus error": "SIGBUS",
    "Floating point exception": "SIGFPE",
    "Floating-point exception": "SIGFPE",
    "Illegal instruction": "SIGILL",
}
"""The signal for each of faulthandler's messages.

On any other fatal error, the interpreter aborts.
"""
_LATE = re.compile(
    r"(?i)time_?d?_?out\w*$|^timeout|hang$|alarm\w*$|deadline\w*$|^KeyboardInterrupt$"
)
_REPORT_HINT = re.compile(r"Fatal Python error: |Sanitizer: | signal SIG| first\):\Z|\)!\Z")


def failure_from_output(text: str) -> Failure | None:
    """Return the failure in a process's last faulthandler, sanitizer or gdb report.

    Return None if the output has no such report. Colours, log prefixes and other output around the
    report are ignored. A faulthandler timeout is a hang, and every other report is a process crash.
    """
    found = last_death([line[:MAX_LINE].rstrip() for line in plain_lines(text)])
    return found[1] if found else None


def last_death(lines: Sequence[str]) -> tuple[int, Failure] | None:
    """Return the line index and the failure of the last native report, or None if there is none."""
    found = [
        (at, start)
        for at, line in enumerate(lines)
        if _REPORT_HINT.search(line)
        if (start := _FATAL.fullmatch(line))
    ]
    named = [item for item in found if any(list(item[1].groups())[1:])] or found
    if not named:
        return None
    at, start = named[-1]
    text = "\n".join(stripped(lines[at:], shape(start["before"], lines[at + 1 : at + 2])))
    if start["late"]:
        return at, dataclasses.replace(_hung(text), kind="hang", type="Hang")
    if start["tool"]:
        cause = f"{start['tool']} {start['found']}"
    else:
        error = start["error"]
        cause = start["signal"] or (_SIGNALS.get(error, "SIGABRT") if error else "unknown")
    return at, from_death(cause, text)


def hung(failure: Failure) -> Failure:
    """Return the failure as a hang if a driver's or test runner's timeout or Ctrl-C interrupted it,
    and otherwise unchanged.
    """
    sieve = Sieve(failure, ())
    links = [failure, *failure.chain]
    for at, link in enumerate(links):
        late = _LATE.search(link.type) or (_LATE.match(link.message) and link.type == "Failed")
        if not (late and sieve.names(link.frames)):
            continue
        outside = [step for step in sieve.steps(link.frames) if step.dropped != LIBRARY]
        if link.type == "KeyboardInterrupt" or outside[-1].dropped in (DRIVER, RUNNER):
            links[at] = dataclasses.replace(link, kind="hang", type="Hang")
            return dataclasses.replace(links[0], chain=tuple(links[1:]))
    return failure


def _hung(text: str) -> Failure:
    """Return the stack that hung.

    This is the last thread that is not waiting in the standard library, or else the last thread,
    which is the main one.
    """
    starts = [found.start() for found in re.finditer(r"(?m)^(?:Current t|T)hread 0x", text)]
    bounds = [*starts, len(text)] if starts else [0, len(text)]
    stacks = [from_death("", text[a:b]) for a, b in itertools.pairwise(bounds)]
    busy = [stack for stack in stacks if stack.frames and not is_library(stack.frames[-1])]
    return (busy or stacks)[-1]
