"""The folder through which `fuzz diff` and its workers exchange the base and the differences.

The command writes the specification of the base. Each worker appends JSON lines to a file of its
own, so that nothing is lost when it dies.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import time
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

BASE: Final = "base.json"
"""The `Side` of the base."""
_LOG: Final = "found-{}.jsonl"


class Side(NamedTuple):
    """The means to run programs on one version."""

    python: str
    spec: str
    """The path of its job's specification."""
    first: Sequence[str] = ()
    last: Sequence[str] = ()
    """The folders that come before and after all others in `sys.path`."""
    start: str = ""
    """The working directory, if it differs from that of the command."""
    replaces: Sequence[str] = ()
    """For the base, the folders from which the new version is imported."""


class ImportFailure(NamedTuple):
    """The error with which importing a module fails in one version."""

    text: str
    is_absent: bool
    """Whether the version does not have the module."""
    is_mistake: bool
    """Whether it would fail in any environment, as with a syntax error or a wrong own name."""


class DifferingProgram(NamedTuple):
    """A program that a worker has seen to differ."""

    program: str
    direction: str
    message: str
    points: Sequence[int]
    """The changed lines that it executes, as indexes of `Focus.points`."""
    shape: str = ""
    """The edit between the two outcomes, by which unlike examples are chosen."""
    doubt: str = ""
    expected_by: Sequence[str] = ()
    """The keys of the edited tests that make this call, check what differs, and pass."""
    crash: str = ""
    """The fingerprint under which a new crash was reported."""
    time_s: float = 0.0
    """The Unix time at which it was found."""


@dataclasses.dataclass(slots=True)
class DiffTotals:
    """The totals of one worker, or of all."""

    counts: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    """The numbers of programs that were `compared`, `reworded`, `unstable` and `invalid`.

    Those that are `unconfirmed` have differed, but were never examined. The base has given no
    outcome for those that are `uncompared`.
    """
    agreeing: collections.Counter[int] = dataclasses.field(default_factory=collections.Counter)
    """For each point, the number of traced programs that have run it and have not differed."""
    reached: set[int] = dataclasses.field(default_factory=set)
    callables: set[str] = dataclasses.field(default_factory=set)
    """The callables that have run a point."""
    aliases: dict[str, str] = dataclasses.field(default_factory=dict)
    """For callables that the base may not export, the names of their definitions."""


class DiffLog:
    """The file of one worker."""

    def __init__(self, folder: str) -> None:
        path = pathlib.Path(folder, _LOG.format(os.getpid()))
        self._fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)

    def write(self, record: DifferingProgram | DiffTotals) -> None:
        """Append a finding, or the totals so far."""
        fields: object
        if isinstance(record, DifferingProgram):
            fields = record._replace(time_s=time.time())
        else:
            fields = _fields(record)
        os.write(self._fd, f"{json.dumps(fields, default=sorted)}\n".encode())


def _fields(tally: DiffTotals) -> dict[str, Any]:
    return {field.name: getattr(tally, field.name) for field in dataclasses.fields(tally)}


def read(folder: pathlib.Path) -> tuple[list[DifferingProgram], DiffTotals]:
    """Return the findings and the totals of all workers."""
    findings, total = [], DiffTotals()
    for file in sorted(folder.glob(_LOG.format("*"))):
        records: list[Any] = []
        for line in file.read_bytes().splitlines():
            with contextlib.suppress(ValueError):  # the worker was killed while it wrote
                records.append(json.loads(line))
        findings += [DifferingProgram(*record) for record in records if type(record) is list]
        for latest in [record for record in records if type(record) is dict][-1:]:
            latest["agreeing"] = {int(key): count for key, count in latest["agreeing"].items()}
            for name, value in latest.items():
                getattr(total, name).update(value)
    return findings, total
