"""Notices reports of bugs in a server's log. The harness parses them in full."""

from __future__ import annotations

import re
import signal
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.support.processes.log import Log
from fuzzfarm.targets.toolkit.servers import stack_traces

DETECTED: Final = "fuzzfarm detector: "
"""The start of the line in which a Python server reports a call that a detector has stopped."""
_OWN_FRAME: Final = re.compile(r'(?m)^([ |]*)File "[^"\n]*/in_server/\w+\.py".*\n(?:\1  .*\n)*')
"""A frame of the probe in a Python server, which must not change the name of a crash."""
_HINTS: Final = (
    DETECTED.encode(),
    b"Sanitizer",
    b"panic",
    b"runtime error",
    b"Traceback",
    b"signal",
    b"SIG",
    b"RACE",
    b"at ",
    b"PHP",
    b"trace",
)
_SANITIZER: Final = re.compile(r"(?:==\d+== ?(?:ERROR|WARNING)|WARNING): \w+Sanitizer: (?!failed)")
_LOST_WORKER: Final = re.compile(
    r"(?i:worker|child|process)\b[^\n]{0,60}?"
    r"(?:(?:exited on|terminated by|due to|exit) signal \D{0,30}(\d+)|was sent (SIG[A-Z]+))"
)
"""The lines with which nginx, Apache, PHP-FPM, PostgreSQL and gunicorn report a dead worker."""
_START: Final = re.compile(
    rf"{_SANITIZER.pattern}|:\d+:\d+: runtime error: |thread '[^'\n]*'[ ()\d]* panicked at "
    rf"|{DETECTED}"
    rf"|panic serving \S+: |WARNING: DATA RACE|{_LOST_WORKER.pattern}"
    r"|(?i:panic)(?s:.{0,2000}?)goroutine \d+ \[running\]"
)
TRACEBACK: Final = "Traceback (most recent call last):"
_CHAIN: Final = re.compile(
    rf"(?s){re.escape(TRACEBACK)}(?:(?:exception occurred|following exception):\s+Traceback"
    rf"|(?!{re.escape(TRACEBACK)}).)*+"
)
"""A traceback with those that are chained to it, and the output up to the next one."""
_EXCEPTION: Final = re.compile(r"(?m)^(?:  [|+] )?[\w.<>]+(?::|$)")
_BANNER: Final = re.compile(r"(?m)^(?:-{40}|Exception occurred during processing of request .*)$")
"""The lines that `socketserver` prints around a traceback."""
_DISCONNECTED: Final = re.compile(
    r"\b(?:BrokenPipeError|Connection(?:Reset|Aborted)Error|ClientDisconnect\w*"
    r"|KeyboardInterrupt)(?::.*)?$",
    re.M,
)
"""The exceptions that correct servers log when a client hangs up or a user interrupts them."""
_SIGNALS: Final = {
    "segmentation fault": signal.SIGSEGV,
    "aborted": signal.SIGABRT,
    "bus error": signal.SIGBUS,
    "illegal instruction": signal.SIGILL,
    "floating point exception": signal.SIGFPE,
    "killed": signal.SIGKILL,
    "terminated": signal.SIGTERM,
}
_CHILD_ENDED: Final = re.compile(
    rf"(?im)^(?:signal: |\S+: line \d+: +\d+ )?({'|'.join(_SIGNALS)})"
    r"(?: +\(core dumped\).*|  .*| \S*/.*)?$"
)


class Reports:
    """The logs of one server, from the time at which it became ready."""

    def __init__(self, logs: Sequence[Log]) -> None:
        self._logs = logs
        self._previous = self._current = [0] * len(logs)
        self._has_begun = False
        self.skip()

    def skip(self) -> None:
        """Treat all output so far as handled."""
        for log in self._logs:
            log.position = log.size()
        self._previous = self._current = [log.position for log in self._logs]
        self._has_begun = False

    def have_begun(self) -> bool:
        """Read the new output, and return whether a report has begun since `skip`."""
        for log in self._logs:
            if log.size() != log.position:
                lines = log.take_lines()
                if any(hint in lines for hint in _HINTS):
                    text = lines.decode(errors="replace")
                    self._has_begun |= TRACEBACK in text or bool(_START.search(text))
                    self._has_begun |= bool(stack_traces.HINT.search(text))
        return self._has_begun

    def pass_execution(self) -> None:
        """Record that an execution has passed, so that its output does not name a later crash."""
        self._previous, self._current = self._current, [log.position for log in self._logs]

    def size(self) -> int:
        """Return the total size of the logs."""
        return sum(log.size() for log in self._logs)

    def text(self, *, late: bool = False) -> str:
        """Return the output of this execution.

        With `late`, begin at the previous execution, which may have caused a death.
        """
        starts = self._previous if late else self._current
        parts = (log.since(start) for log, start in zip(self._logs, starts, strict=True))
        text = b"\n".join(filter(None, parts)).decode(errors="replace").replace("\0", "")
        return _OWN_FRAME.sub("", text) if "/in_server/" in text else text


def is_unfinished(text: str) -> bool:
    """Return whether a sanitizer is still writing its report, which a symbolizer can delay."""
    starts = list(_SANITIZER.finditer(text))
    return bool(starts) and "SUMMARY: " not in text[starts[-1].end() :]


def shows_bug(text: str) -> bool:
    """Return whether the output has a complete report that is not about a client hanging up."""
    has_traceback = any(map(_is_bug, _CHAIN.findall(text)))
    return has_traceback or bool(_START.search(text) or stack_traces.last_bug(text))


def without_disconnects(text: str) -> str:
    """Return the output without tracebacks that are cut off, or about a client hanging up."""
    return _BANNER.sub("", _CHAIN.sub(_other_output, text))


def ends_with_traceback(text: str) -> bool:
    """Return whether the last line of the output is the exception of a traceback."""
    return re.search(r"(?m)^  .*\n[\w.]+(?::.*)?\s*\Z", text) is not None and TRACEBACK in text


def _other_output(chain: re.Match[str]) -> str:
    if ends := list(_DISCONNECTED.finditer(chain[0])):
        return chain[0][ends[-1].end() :]
    is_cut_off = chain[0].startswith(f"{TRACEBACK}\n  ") and not _EXCEPTION.search(chain[0])
    is_cut_off |= chain[0].strip() == TRACEBACK
    return re.sub(r"(?m)^  .*\n?", "", chain[0][len(TRACEBACK) :]) if is_cut_off else chain[0]


def lost_worker(text: str) -> str:
    """Return the number or name of the signal that ended a forked worker, or "" if none did."""
    found = _LOST_WORKER.search(text)
    return found[1] or found[2] if found else ""


def signal_of_child(text: str) -> int:
    """Return the signal that a shell or `go run` has printed as the end of its child, or 0."""
    found = _CHILD_ENDED.findall(text)
    return _SIGNALS[found[-1].lower()] if found else 0


def _is_bug(traceback: str) -> bool:
    return "File " in traceback and not _DISCONNECTED.search(traceback)
