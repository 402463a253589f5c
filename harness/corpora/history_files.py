"""Stores the history of a search next to its corpus index, so that the next run continues it."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import math
import pathlib
from typing import Any, Final

from fuzzfarm.harness.corpora.history import Discovery, History
from fuzzfarm.harness.home import write_atomic
from fuzzfarm.harness.workers.corpus.corpus_backlog import read_plain

SUFFIX: Final = ".history"
MAX_BYTES: Final = 1 << 20
MAX_NUMBER: Final = 1e15


def path_of(index: pathlib.Path) -> pathlib.Path:
    """Return the file for the subject with this corpus index. The dot marks it as no index."""
    return index.with_name(f".{index.name}{SUFFIX}")


def read(path: pathlib.Path, code: str) -> History:
    """Return the stored history, or an empty one if it is missing, damaged or of other code."""
    with contextlib.suppress(OSError, ValueError, LookupError, TypeError, RecursionError):
        record = json.loads(read_plain(str(path), MAX_BYTES) or b"")
        if record["code"] == code:
            return from_record(record)
    return History()


def write(path: pathlib.Path, code: str, history: History) -> None:
    """Store a history. An error is ignored, because only later estimates depend on the file."""
    record = {"code": code, **dataclasses.asdict(history)}
    with contextlib.suppress(OSError):
        write_atomic(path, json.dumps(record).encode(), durable=False)


def from_record(record: dict[str, Any]) -> History:
    """Return the history in a JSON object. Raise ValueError, LookupError or TypeError."""
    total = _point([record["executions"], record["active_s"], record["edges"]])
    loaded = _point([record.get("loaded", 0), 0, 0]).executions
    return History(*total, [_point(it) for it in record["discoveries"]], loaded)


def _point(values: list[Any]) -> Discovery:
    executions, active_s, edges = values
    if not all(0 <= it < MAX_NUMBER and math.isfinite(it) for it in values):
        raise ValueError("a number is out of range")
    return Discovery(int(executions), float(active_s), int(edges))
