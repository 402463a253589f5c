"""The error for a server that died, panicked or hung during an execution."""

from __future__ import annotations

import contextlib
import json
import re
import signal
from typing import Final

from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers import reports
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided, disturbed
from fuzzfarm.targets.toolkit.world.process import KILLED

SHOWN_LINES: Final = 200
HUNG: Final = "the server hangs"
SILENT: Final = "the server goes idle without replying to a request"
STOPPED: Final = "the server hangs, and answers no client"
TOO_BIG: Final = "the server exceeded its memory limit"
DIED: Final = "the server died"
LOST_WORKER: Final = "a worker process of the server died"
REPORTED: Final = "the server logged a bug and kept running"
WITHHELD: Final = "dangerous calls not executed"


class ServerFailure(Violation):
    """A server failed. The harness derives the crash ID from the report in `output`, if any.

    `code` is the exit code (negative for a signal), or None if the server is still running or the
    code is unknown.
    """

    is_separable = False

    def __init__(
        self, oracle: str, code: int | None, output: str, *, key: str | None = None
    ) -> None:
        super().__init__(oracle, key=key)
        self.code = code
        self.output = output
        self.step = ""
        """The check and its step, which name the failure if the server's output does not."""
        self.has_survived = False
        """Whether the server keeps running, with the data of all earlier inputs."""
        if output:
            shown = "\n".join(output.splitlines()[-SHOWN_LINES:])
            self.add_note(f"The server's last output:\n{shown}")


def of_exit(code: int, output: str) -> ServerFailure | Undecided:
    """Return the error for an exit, which is undecided if another process caused it."""
    if detected := _of_detector(output):  # the server did not survive the stopped call
        return detected
    if (code in KILLED or 128 - code in KILLED) and not reports.shows_bug(output):
        return disturbed("killed")
    return ServerFailure(f"{DIED} with exit code {code}", code, output)


def of_report(output: str) -> ServerFailure | Undecided | None:
    """Return the error for the output of a server that is still running, if it shows one."""
    if detected := _of_detector(output):
        return detected
    if name := reports.lost_worker(output):
        code = -(int(name) if name.isdigit() else getattr(signal, name, signal.SIGABRT))
        return disturbed("killed") if code in KILLED else ServerFailure(LOST_WORKER, code, output)
    return ServerFailure(REPORTED, None, output) if reports.shows_bug(output) else None


def leaves_intact(error: ServerFailure | Undecided) -> bool:
    """Return whether a server that is still running needs no restart after this error.

    A panic may poison a lock, and a sanitizer reports each bug only once. An exception in Python
    does neither, and Python servers are slow to start.
    """
    if not isinstance(error, ServerFailure):
        return str(error) == WITHHELD
    is_logged = error.oracle == REPORTED and reports.TRACEBACK in error.output
    return is_logged or reports.DETECTED in error.output


def _of_detector(output: str) -> ServerFailure | Undecided | None:
    """Return the error for a call that an injection detector has stopped in a Python server."""
    records = []
    for found in re.finditer(rf"(?m)^{reports.DETECTED}(.*)\n(?:  .*\n?)*", output):
        with contextlib.suppress(ValueError):  # another thread has written into the line
            records.append((json.loads(found[1]), found[0].partition("\n")[2]))
    for record, stack in records:
        if "key" in record:
            failure = ServerFailure(record["summary"], None, "", key=record["key"])
            failure.args = (f"{record['summary']}: {record['detail']}",)
            failure.output = output
            failure.add_note(f"The call in the server:\n{stack.rstrip()}")
            return failure
    reasons = [record["withheld"] for record, _ in records]
    return Undecided(WITHHELD, max(reasons)) if reasons else None
