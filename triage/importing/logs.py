"""Turns a failure report in a log file into a crash, and extracts the input that it may quote."""

from __future__ import annotations

import base64
import binascii
import dataclasses
import hashlib
import re

from fuzzfarm.harness.crashes.crash import REPORT_PACKAGE, REPORT_TARGET, Crash, Occurrence, of
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.triage.importing.entry import ImportedFile
from fuzzfarm.triage.tracebacks.files import end

SUFFIXES = (".log", ".txt", ".out", ".err")
"""The suffixes of the files in a folder or an archive that are searched for a report."""

_INPUT = re.compile(r"\bBase64: ([A-Za-z0-9+/]*=*)")


@dataclasses.dataclass(frozen=True, slots=True)
class LoggedFailure:
    """The last failure in a log. `data` is the input, which libFuzzer prints if it is short."""

    entry: ImportedFile
    failure: Failure
    data: bytes | None
    run: str


def report_in(entry: ImportedFile) -> LoggedFailure | None:
    """Return the report in a file, or None if the file has none or cannot be read."""
    try:
        text = end(entry.path)
    except OSError:
        return None
    failure = read(text)
    if failure is None:
        return None
    digest = hashlib.sha256(text.encode("utf-8", "replace")).hexdigest()
    # An input before the last summary line belongs to an earlier failure.
    data = _input(text.rpartition("SUMMARY: ")[2])
    return LoggedFailure(entry, failure, data, f"import-{digest[:12]}")


def _input(text: str) -> bytes | None:
    found = _INPUT.search(text)
    try:
        return base64.b64decode(found[1]) if found else None
    except binascii.Error:  # the log is cut off
        return None


def crash_of_report(report: LoggedFailure) -> Crash:
    """Return the crash of a report that belongs to no target, so that it cannot be replayed."""
    seen = Occurrence(
        target=REPORT_TARGET,
        check="log",
        subject=REPORT_PACKAGE,
        package=REPORT_PACKAGE,
        subject_version=None,
        failure=report.failure,
        own=(),
        data=report.data or b"",
        run=report.run,
        time_s=report.entry.time_s,
    )
    return of(seen)
