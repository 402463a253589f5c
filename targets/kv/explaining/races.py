"""Explains a race in the user's store."""

from __future__ import annotations

from fuzzfarm.targets.frontends.pyfunction.as_subject.races import explaining
from fuzzfarm.targets.frontends.pyfunction.as_subject.races.oracle import Race
from fuzzfarm.targets.frontends.pyfunction.as_subject.races.plans import Operations
from fuzzfarm.targets.kv.explaining.observing import observe
from fuzzfarm.targets.kv.explaining.scripting import StoreScript
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.explanations import Explanation


def explain(subject: OwnStore, race: Race) -> Explanation:
    """Return the two calls of a race, after those that prepare the store."""

    def scripting_for(operations: Operations) -> StoreScript | None:
        script = StoreScript(subject, operations, observe(subject, operations))
        return script if script.is_possible else None

    return explaining.explain(race, scripting_for)
