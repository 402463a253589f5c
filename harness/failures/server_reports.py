"""Names the failure of a server by the report in its log. See docs/crash-ids.md."""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.harness.failures import server_output
from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.failures.failure import MAX_TEXT, Failure
from fuzzfarm.harness.failures.native import report
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.targets.toolkit.oracles import KEY_NOTE
from fuzzfarm.targets.toolkit.servers import failures
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure

TOOL: Final = "server"
_ASSERTIONS: Final = (
    re.compile(r"==> \S+:\d+ '(.+)' is not true"),  # Redis, Valkey
    re.compile(r"assert '(.+)' failed @ "),  # twemproxy
    re.compile(r"Check failed: (.+?)(?: \(.* vs\. .*|\s*$)", re.MULTILINE),  # glog, Abseil
    re.compile(r"Failing assertion: (.+)"),  # InnoDB
)
_PANIC: Final = re.compile(r"Guru Meditation: (.+?) #\S+:\d+")
_FAULT: Final = re.compile(r"crashed by signal: (\d+)(?s:.*?)\nEIP:\n[^\n]*\((\w+)\+0x")
"""The signal and the faulting function in the crash report of Redis or Valkey."""
_OF_WRAPPER: Final = re.compile(
    r"^(?:exit status \d+|signal: [a-z ()]+|make(?:\[\d+\])?: \*\*\*.*|(?:.*: line \d+: +\d+ )?"
    r"(?:Segmentation fault|Aborted|Bus error|Illegal instruction|Floating point exception).*)$",
    re.MULTILINE,
)
"""The lines with which a shell, `make` or `go run` reports the end of its child."""


def named(error: ServerFailure, plain: Failure) -> Failure:
    """Return the failure of a server. `plain` is the failure of the exception itself.

    A hang has no report, so it stays a violation.
    """
    is_dead = error.code is not None or error.summary in (failures.DIED, failures.LOST_WORKER)
    found = None
    if error.summary == failures.TOO_BIG:
        found = report.failure(TOOL, report.OUT_OF_MEMORY, error.summary, ())
    elif is_dead or error.summary == failures.REPORTED:
        found = _own_report(error.output) or read(error.output) or _last_words(error)
    if found is None:
        return dataclasses.replace(plain, type="Violation", server=error.oracle)
    text = f"{error.summary}\n{error.output.strip()[-(MAX_TEXT // 2) :]}\n"
    # A check may have added notes to those of the error itself, such as its request.
    own = (KEY_NOTE, "The server's last output")
    notes = "\n".join(it for it in getattr(error, "__notes__", ()) if not it.startswith(own))
    text += f"{notes[-(MAX_TEXT // 3) :]}\n" if notes else ""
    return dataclasses.replace(found, text=text, server=error.oracle)


def _own_report(output: str) -> Failure | None:
    """Return the failure for the formats that servers have in place of the C library's."""
    for pattern in _ASSERTIONS:
        if found := pattern.search(output):
            return report.failure(TOOL, "assertion failure", found[1], (), found[1])
    if found := _PANIC.search(output):
        return report.failure(TOOL, "panic", found[1], (), server_output.of(found[1]))
    if "Sanitizer" not in output and (found := _FAULT.search(output)):
        return report.failure(TOOL, cause_of(-int(found[1])), f"at {found[2]}", (), found[2])
    return None


def _last_words(error: ServerFailure) -> Failure:
    cause = "crash" if error.code is None else cause_of(error.code)
    # A fault gives no time for last words, so an ordinary line before it is unrelated.
    is_sudden = cause.startswith("SIG") and cause != "SIGABRT"
    line = server_output.of(_OF_WRAPPER.sub("", error.output), only_fatal=is_sudden)
    line = re.sub(r"_(?:[.,:-]?_)+", "_", line)  # a long number has several parts
    return report.failure(TOOL, cause, line, (), line)
