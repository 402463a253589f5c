"""Fuzzes a subject with the features that `--save` is about to declare.

Their trials are not guided by coverage. Without this run, a counterexample that only the guided
search finds would be the first alarm of the next night.
"""

from __future__ import annotations

import dataclasses
import json
import math
import time
from collections.abc import Collection, Sequence
from typing import Final

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.runs import api
from fuzzfarm.harness.runs.contracts.surveys import key_of
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support import deadlines, user_code
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import features
from fuzzfarm.targets.toolkit.features import FeatureResult, Holding
from fuzzfarm.targets.toolkit.kinds import spelled

MOST_ROUNDS: Final = 2
"""The number of runs. A second one is needed because one crash ID can hide two features."""
LEAST_S: Final = 1.0
CONFIRMING_S: Final = deadlines.scaled(2.0)
"""The time after a run's budget for its start, and for confirming its last crashes."""
_TOO_LATE: Final = "the time ended before a guided run could confirm it"


def confirmed(
    job: Job,
    tried: Sequence[FeatureResult],
    request: RunRequest,
    open_crashes: Collection[str],
    end_s: float = math.inf,
) -> list[FeatureResult]:
    """Return the results without the features that a run like `request` refutes.

    The runs end by the monotonic time `end_s`.
    """
    results = {result["declaration"]: result for result in tried}
    for number in range(MOST_ROUNDS):
        held = features.held(results.values())
        left_s = end_s - time.monotonic() - CONFIRMING_S
        if not held or signals.received() or (number and left_s < LEAST_S):
            break
        seconds = max(min(request.seconds or math.inf, left_s), LEAST_S)
        run = dataclasses.replace(request, selections=(_selection(job, held),), seconds=seconds)
        failures = _failures(run, max(end_s, time.monotonic() + seconds) + CONFIRMING_S)
        if failures is None:
            for each in held:
                results[each] = {**results[each], "verdict": Holding.UNDECIDED, "detail": _TOO_LATE}
        for failure in failures or ():
            needs = failure.judgement.needs if failure.judgement else ()
            # An open crash happens without the features too, so it refutes none of them.
            if key_of(failure) not in open_crashes and (line := features.last_needed(held, needs)):
                detail = _counterexample(failure)
                results[line] = {**results[line], "verdict": Holding.DIFFERS, "detail": detail}
        if features.held(results.values()) == held:
            break
    return list(results.values())


def _selection(job: Job, held: Sequence[str]) -> str:
    name, options = user_code.split_options(spelled(job.selected.subject_name).argument)
    for key, value in features.extended(job.contract.features, held).items():
        words = value if isinstance(value, list | tuple) else [value]
        options[key] = [word if isinstance(word, str) else json.dumps(word) for word in words]
    return f"{job.selected.found.name}@{user_code.with_options(name, options)}"


def _failures(request: RunRequest, end_s: float) -> list[Failure] | None:
    """Return the failures of a run in a state directory of its own, or None if it is too late."""
    with temporary_folder("fuzzfarm-rehearsal-") as folder:
        with api.run(dataclasses.replace(request, home=str(folder))) as run:
            for _ in run:
                if signals.received():
                    break
                if time.monotonic() > end_s:
                    return None
        crashes = store.crashes(Home(folder))
        return [crash.example.failure for crash in crashes if isinstance(crash, Crash)]


def _counterexample(failure: Failure) -> str:
    parts = []
    if failure.kind == "oracle":
        parts.append(" ".join(failure.message.split()))
    if failure.judgement:
        parts += failure.judgement.calls[-1:]
    return "; ".join(parts)
