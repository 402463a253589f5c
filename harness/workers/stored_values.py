"""Gives a replay the meaning of its input before it runs, and takes the current one back.

The inputs of functions and the names of tests are adapted in this way. For the arguments and steps
of a Hypothesis test case, see `case_log`.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import pathlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.failures import case_report
from fuzzfarm.harness.failures.case_report import CaseReport
from fuzzfarm.harness.failures.meaning import Meaning, from_record

_OFFER: Final = "stored-meaning.json"
_REPLY: Final = "current-meaning.json"
_folder: pathlib.Path | None = None


def offer(folder: pathlib.Path, meaning: Meaning) -> None:
    """Leave the stored meaning in the folder of the next execution."""
    (folder / _OFFER).write_text(json.dumps(dataclasses.asdict(meaning)), "ascii")


def reply_in(folder: pathlib.Path) -> CaseReport | None:
    """Return the reply that an execution has left in its folder, if any."""
    try:
        return case_report.from_record(json.loads((folder / _REPLY).read_bytes()))
    except (FileNotFoundError, ValueError):  # the process may have died while it was writing
        return None


@contextlib.contextmanager
def exchanging(folder: pathlib.Path) -> Iterator[None]:
    """Within this context, let the running input use the folder of its execution."""
    global _folder  # noqa: PLW0603 - a check has no other way to reach the replay
    _folder = folder
    try:
        yield
    finally:
        _folder = None


def is_exchanging() -> bool:
    """Return whether the running input is replayed for a verdict."""
    return _folder is not None


def offered() -> Meaning:
    """Return the stored meaning of the running input, which may be empty."""
    if _folder is None or not (_folder / _OFFER).exists():
        return Meaning()
    return from_record(json.loads((_folder / _OFFER).read_bytes()))


def reply(meaning: Meaning, *, is_rebuilt: bool) -> None:
    """Record the meaning of the running input, before the code under test can end the process."""
    if _folder is not None:
        record = case_report.to_record(CaseReport(meaning=meaning, is_rebuilt=is_rebuilt))
        (_folder / _REPLY).write_text(json.dumps(record), "ascii")
