"""Collects the commands that `fuzz suggest` may print, and keeps those that pass their trials."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.planning import suggested_subjects
from fuzzfarm.harness.planning.suggested_subjects import Tried
from fuzzfarm.harness.planning.suggestion_trials import Request, Trials
from fuzzfarm.harness.workers.protocol.trial_results import Ending, TrialResult
from fuzzfarm.targets.frontends.pyfunction.suggesting import packages, ranking, subjects
from fuzzfarm.targets.frontends.pyfunction.suggesting.packages import Source
from fuzzfarm.targets.frontends.pyfunction.suggesting.ranking import Suggestion
from fuzzfarm.targets.support import deadlines

REPLACING_S: Final = deadlines.scaled(4.0)
"""The time for trying further functions in place of those that have failed."""


@dataclasses.dataclass(frozen=True, slots=True)
class Offers:
    """The suggestions for some packages. The packages, subjects and functions were seen to run."""

    packages: list[str]
    subjects: list[Tried]
    near_misses: list[Tried]
    functions: list[Suggestion]
    unsafe: list[Suggestion]
    """The functions that were not tried, because of their side effects."""
    failures: dict[str, TrialResult]
    """The results that the user can act on, by name. A function counts only if its import fails."""
    untried: int
    """The number of suggestions for which no time was left."""


def offers(sources: Sequence[Source], harnesses: Sequence[str], limit: int) -> Offers:
    """Return the suggestions for some packages, with at most `limit` functions."""
    ranked = ranking.rank(sources)
    safe = [suggestion for suggestion in ranked if suggestion.unsafe is None]
    unsaved = suggested_subjects.unsaved(subjects.candidates(sources))
    candidates = suggested_subjects.in_order_of_trial(unsaved)
    likely = [candidate.selection for candidate in candidates if candidate.is_likely]
    others = [candidate.selection for candidate in candidates if not candidate.is_likely]
    whole = [packages.name_for_run(source.module, source.top) for source in sources]
    requests = [*map(Request, (*whole, *likely)), *map(_request, safe[:limit])]
    best = [suggestion.entry.name for suggestion in safe[:limit]]
    trials = Trials()
    results = trials.run([*requests, *map(Request, (*others, *harnesses))])
    functions = _functions(safe, limit, trials, results)
    tried = [Tried(candidate, results[candidate.selection]) for candidate in candidates]
    running = suggested_subjects.running(tried)
    failures = {name: results[name] for name in (*whole, *harnesses)}
    failures |= {it.candidate.code: it.result for it in tried if it.candidate.is_likely}
    failures |= {name: results[name] for name in best if results[name].module}
    return Offers(
        packages=[name for name in whole if results[name].ending is Ending.RUNS],
        subjects=running,
        near_misses=suggested_subjects.near_misses(tried),
        functions=functions,
        unsafe=ranking.best(ranked, limit)[1],
        failures={name: result for name, result in failures.items() if result.is_failure},
        untried=sum(it.ending is Ending.UNTRIED for it in results.values()),
    )


def _request(suggestion: Suggestion) -> Request:
    options = suggestion.entry.table()
    return Request(options.pop("name")[0], options)


def _functions(
    ranked: Sequence[Suggestion], limit: int, trials: Trials, results: dict[str, TrialResult]
) -> list[Suggestion]:
    """Return the best functions that run. `results` has those of the first, and gains the rest."""
    deadline_s = time.monotonic() + REPLACING_S
    count = limit
    while True:
        running = [it for it in ranked[:count] if results[it.entry.name].ending is Ending.RUNS]
        further = ranked[count : count + limit - len(running)]
        left_s = deadline_s - time.monotonic()
        if not further or left_s <= 0:
            return running
        results |= trials.run([*map(_request, further)], left_s)
        count += len(further)
