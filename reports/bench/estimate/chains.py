"""Makes chains of real runs, each of which is the continuation that the previous one predicts."""

from __future__ import annotations

import json
import pathlib
import tempfile
from collections.abc import Iterator
from typing import Any

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.runs import api
from fuzzfarm.harness.runs.estimate import HORIZON
from fuzzfarm.targets.support.errors import MissingError

Record = dict[str, Any]
"""One run of a chain: `check`, `seed`, the `JobFinished` event as `end`, and the `history`."""


def chain(check: str, executions: int, seed: int, most_s: float) -> Iterator[Record]:
    """Yield the runs of one check, which share a new state directory.

    After the first continuation, the chain ends before a run that would take more than `most_s`.
    Raise FarmError or MissingError if the check cannot run.
    """
    with tempfile.TemporaryDirectory(prefix="estimate-") as home:
        number = 0
        while True:
            request = RunRequest(
                selections=[check], executions=executions, jobs=1, seed=seed + number, home=home
            )
            end = _finished(request)
            stored = [*pathlib.Path(home).glob(f"corpus/*/.claims/*/.*{history_files.SUFFIX}")]
            if not stored:
                raise MissingError(f"{check} has no branch coverage")
            history = json.loads(stored[0].read_bytes())
            yield {"check": check, "seed": seed, "end": end, "history": history}
            if number and HORIZON * history["active_s"] > most_s:
                return
            executions, number = HORIZON * history["executions"], number + 1


def _finished(request: RunRequest) -> dict[str, Any]:
    with api.run(request) as run:
        last = {event["event"]: event for event in run}
    if last["RunFinished"]["reason"] != "executions" or "JobFinished" not in last:
        raise MissingError(f"{request.selections[0]} did not complete its executions")
    return {**last["JobFinished"], "rejections": [], "silent_exemptions": [], "note": ""}
