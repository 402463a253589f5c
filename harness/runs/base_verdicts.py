"""Applies the answers of a change's base to the crashes of a gate."""

from __future__ import annotations

from collections.abc import Collection, Generator

from fuzzfarm.harness.confirmation.findings import Findings
from fuzzfarm.harness.events.events import Event, Noticed
from fuzzfarm.harness.failures.frames import is_library
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.comparison import Failing
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs.run_status import SortedCrashes, sorted_crashes


def compared(
    findings: Findings, options: Options, excused: Collection[str]
) -> Generator[tuple[Job, Event], None, SortedCrashes]:
    """Yield a new event for each crash whose status changes, and return the sorted crashes."""
    found, crashes = findings.found, sorted_crashes(findings.found, options)
    if options.compare_with_base is None:
        return crashes
    twins = _twins(findings, sorted({*crashes.new, *crashes.known}.difference(excused)), options)
    names = sorted({*crashes.unaccepted}.difference(excused, twins))
    comparison = options.compare_with_base([_failing(findings, name) for name in names])
    yield from ((job, Noticed(text)) for job, text in comparison.notices)
    for name in comparison.new:
        before = found[name]
        event = before._replace(new=before.new or not before.regressed, is_optional=False)
        if event != before:
            found[name] = event._replace(doubt="", weakness=0)
            yield findings.jobs[name], found[name]
    for name, first in twins.items():
        accepted = found[name].accepted or found[first].accepted
        found[name] = found[name]._replace(new=False, regressed=False, accepted=accepted)
        yield findings.jobs[name], Noticed(f"{name} is known, as the same failure as {first}")
        yield findings.jobs[name], found[name]
    old = [*comparison.old, *(name for name, first in twins.items() if first in comparison.old)]
    return sorted_crashes(found, options).with_old(old)


def _twins(findings: Findings, names: Collection[str], options: Options) -> dict[str, str]:
    """Return the crashes of supplementary jobs that another job shows too, each with its ID there.

    Each target has its own IDs, but one bug must not need two decisions.
    """

    def location(name: str) -> tuple[object, ...]:
        failure = findings.failure_of(name)
        frames = [frame for frame in failure.frames if not is_library(frame)]
        if failure.kind != "exception" or not frames:
            return (name,)
        return failure.type, frames[-1].module, frames[-1].line

    added = [name for name in names if findings.jobs[name].name in options.supplementary]
    others = (name for name in names if name not in added and not findings.found[name].is_optional)
    firsts = {location(name): name for name in others}
    undecided = (name for name in added if name not in findings.kept)
    return {name: firsts[location(name)] for name in undecided if location(name) in firsts}


def _failing(findings: Findings, crash: str) -> Failing:
    event, inputs = findings.found[crash], findings.inputs_of(crash)
    is_known = not (event.new or event.regressed)
    return Failing(crash, findings.jobs[crash], inputs, is_known, event.is_optional)
