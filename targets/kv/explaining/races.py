"""Explains a race in the user's store."""

from __future__ import annotations

from collections.abc import Sequence

from fuzzfarm.targets.kit.races import explaining
from fuzzfarm.targets.kit.races.oracle import Race
from fuzzfarm.targets.kv.explaining.observing import observe
from fuzzfarm.targets.kv.explaining.scripting import StoreScript
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.explanations import Explanation
from fuzzfarm.targets.toolkit.scripts import Script, Step
from fuzzfarm.targets.toolkit.source_lines import SourceLine


def explain(subject: OwnStore, race: Race) -> Explanation:
    """Return the two calls of a race, after those that prepare the store."""
    return explaining.explain(
        race, lambda operations: _Scripting(subject, operations, observe(subject, operations))
    )


class _Scripting(StoreScript):
    def script(
        self, steps: Sequence[Step], last: Step, check: Sequence[str], line: SourceLine | None
    ) -> Script | None:
        if not self.is_possible:
            return None
        return self.story(steps, last, check, line=line).script()
