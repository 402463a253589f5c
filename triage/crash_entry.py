"""Combines a crash with its triage decision and its check's summary, for the export formats."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.rulings import NONE, Accepted, Rulings, place, read
from fuzzfarm.harness.events.finding import Finding
from fuzzfarm.harness.output.presentation import layout, presenting
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.registry import Registry


@dataclasses.dataclass(frozen=True, slots=True)
class CrashEntry:
    """One crash of an export."""

    crash: Crash
    accepted: Accepted | None = None
    check: str = ""
    """The name of the check that failed."""
    promise: str = ""
    """The summary of that check; empty if the target is not available."""

    @property
    def rule(self) -> str:
        """The target and check that failed, such as `resp:parse`."""
        return f"{self.crash.target}:{self.check}" if self.check else self.crash.target

    def report(self, finding: Finding, *, with_input: bool = True) -> list[str]:
        """Return the explanation of the crash's finding, with a line for each further example."""
        lines = layout.report(finding, requirement=self.promise, with_input=with_input)
        further = [other for _, other in presenting.further_examples(self.crash)]
        return [*lines, *layout.further_lines(further)]


def entries(crashes: Iterable[Crash], registry: Registry) -> list[CrashEntry]:
    """Return an entry for each crash; raise FarmError if a decisions file is invalid."""
    rulings: dict[str, Rulings] = {}
    made: list[CrashEntry] = []
    for crash in crashes:
        found = registry.found.get(crash.target)
        if crash.target not in rulings:
            rulings[crash.target] = NONE if found is None else read(place(found))
        name = parse(crash.example.selection).check or next(iter(crash.checks), "")
        check = found.target.checks.get(name) if found is not None else None
        accepted = rulings[crash.target].acceptance(crash)
        promise = presenting.shown(check.summary) if check is not None else ""
        made.append(CrashEntry(crash, accepted, name, promise))
    return made
