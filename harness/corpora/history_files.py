"""Stores the history of a job next to its corpus index, so that the next run continues it."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import pathlib
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.harness.corpora.baseline import baseline_from
from fuzzfarm.harness.corpora.history import (
    MOST_DISCOVERIES,
    MOST_RUNS,
    Discovery,
    History,
    Learned,
    RunEntry,
    merged,
)
from fuzzfarm.harness.corpora.lineage import lineage_from
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.harness.workers.corpus.corpus_backlog import read_plain
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.features import FeatureResult

SUFFIX: Final = ".history"
MAX_BYTES: Final = 1 << 20
MAX_NUMBER: Final = 1e15
MAX_TIME_S: Final = 1e11
"""The limit on a Unix time, below which it is a valid date."""
MALFORMED: Final = (ValueError, LookupError, TypeError, RecursionError)
"""The errors that reading a damaged record can raise."""


def path_of(index: pathlib.Path) -> pathlib.Path:
    """Return the file for the subject with this corpus index. The dot marks it as no index."""
    return index.with_name(f".{index.name}{SUFFIX}")


def read(path: pathlib.Path) -> History:
    """Return the stored history, or an empty one if it is missing or damaged."""
    with contextlib.suppress(OSError, *MALFORMED):
        return from_record(json.loads(read_plain(str(path), MAX_BYTES) or b""))
    return History()


def stored_in(home: Home) -> Iterator[tuple[pathlib.Path, History]]:
    """Yield the histories of a state directory, each with its file."""
    for path in sorted(home.root.glob(f"corpus/*/.claims/*/.*{SUFFIX}")):
        if (history := read(path)).executions:
            yield path, history


def read_all(home: Home) -> dict[str, History]:
    """Return each job's history by its name. A job with several engines gets the latest one."""
    found = sorted((history for _, history in stored_in(home)), key=lambda one: one.time_s)
    return {history.job: history for history in found if history.job}


def update(path: pathlib.Path, history: History) -> None:
    """Merge a history into the stored one. An error is ignored, as the run's verdict stands."""
    stored = read(path)
    if (both := merged(stored, history)) != stored:
        with contextlib.suppress(OSError):
            path.parent.mkdir(parents=True, exist_ok=True)
            write_atomic(path, json.dumps(dataclasses.asdict(both)).encode(), durable=False)


def set_learned(path: pathlib.Path, learned: Learned) -> None:
    """Merge what a run has learned about its subject into the stored history."""
    update(path, dataclasses.replace(read(path), learned=learned))


def from_record(record: dict[str, Any]) -> History:
    """Return the history in an untrusted JSON object. Raise one of `MALFORMED`."""
    total = _point([record["executions"], record["active_s"], record["edges"]])
    discoveries = record["discoveries"][-MOST_DISCOVERIES:]
    # Older versions stored only the search, whose last discovery is then the last find.
    last_find = record.get("last_find", discoveries[-1] if discoveries else None)
    return History(
        *total,
        discoveries=[_point(values) for values in discoveries],
        loaded=int(_number(record.get("loaded", 0))),
        states=int(_number(record.get("states", 0))),
        counts_once=bool(record.get("counts_once")),
        runs=[_entry(values) for values in record.get("runs", [])[-MOST_RUNS:]],
        last_find=None if last_find is None else _point(last_find),
        baseline=baseline_from(record.get("baseline")),
        lineage=lineage_from(record.get("lineage")),
        job=str(record.get("job", "")),
        code=str(record.get("code", "")),
        files={str(path): str(digest) for path, digest in dict(record.get("files", {})).items()},
        learned=_learned_in(record),
    )


def _learned_in(history: dict[str, Any]) -> Learned:
    if "learned" not in history:
        return Learned()
    record = history["learned"]
    contract = Contract.from_record(record["contract"])
    results = [
        FeatureResult(
            declaration=str(result["declaration"]),
            verdict=str(result["verdict"]),
            cases=int(_number(result["cases"])),
            detail="",
        )
        for result in record["features"]
    ]
    return Learned(
        _number(record["time_s"], MAX_TIME_S),
        str(record["code"]),
        Contract(contract.shape, contract.provides).to_record(),
        results,
    )


def _number(value: float, limit: float = MAX_NUMBER) -> float:
    if not 0 <= value < limit:  # this also rejects NaN
        raise ValueError("a number is out of range")
    return float(value)


def _point(values: list[Any]) -> Discovery:
    executions, active_s, edges = map(_number, values)
    return Discovery(int(executions), active_s, int(edges))


def _entry(values: list[Any]) -> RunEntry:
    raw = RunEntry(*values[: len(RunEntry._fields)])
    return RunEntry(
        run=str(raw.run),
        time_s=_number(raw.time_s, MAX_TIME_S),
        active_s=_number(raw.active_s),
        cpu_s=round(_number(raw.cpu_s), 3),
        executions=int(_number(raw.executions)),
        edges=int(_number(raw.edges)),
        new_edges=int(_number(raw.new_edges)),
        crashes=int(_number(raw.crashes)),
        new_crashes=int(_number(raw.new_crashes)),
        loaded_edges=None if raw.loaded_edges is None else int(_number(raw.loaded_edges)),
        catch_up_s=None if raw.catch_up_s is None else _number(raw.catch_up_s),
        counts_once=bool(raw.counts_once),
    )
