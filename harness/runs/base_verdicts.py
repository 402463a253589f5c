"""Applies the answers of a change's base to the crashes of a gate."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Collection, Generator, Iterator

from fuzzfarm.harness.crashes import rulings, store
from fuzzfarm.harness.events.events import Event, Evidence, Noticed
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.frames import is_library
from fuzzfarm.harness.jobs import replay_cases, witness_replays
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.witness_replays import FailedInput
from fuzzfarm.harness.output.crash_description import describe
from fuzzfarm.harness.planning.comparison import FailingCrash, FailureRepeats
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.confirmation.reproduction import SURE
from fuzzfarm.harness.runs.fix_check import shown_input
from fuzzfarm.harness.runs.verdicts import NO_BASE, BaseResult
from fuzzfarm.harness.runs.widened_crashes import widening_by
from fuzzfarm.harness.workers.protocol.evidence import Owed


def compared(
    findings: Findings, options: Options, excused: Collection[str]
) -> Generator[tuple[Job, Event], None, BaseResult]:
    """Yield a new event for each crash whose status changes, and return those that it clears."""
    found = findings.found
    if options.compare_with_base is None:
        return NO_BASE
    shown = (name for name, it in found.items() if it.failed_again and it.state != "unconfirmed")
    confirmed = sorted(set(shown).difference(excused))
    names = [name for name in confirmed if not found[name].accepted]
    for name in findings.regressions.keys() & found.keys():
        yield from _as_new(findings, name)
    undecided = [name for name in confirmed if name not in findings.regressions]
    comparison = options.compare_with_base(
        [_failing(findings, name) for name in names],
        [*_repeats(findings, undecided, options), *_expected(findings)],
    )
    yield from ((job, Noticed(text)) for job, text in comparison.notices)
    for name in comparison.new:
        yield from _as_new(findings, name)
    # An old crash must not stand for a regression that has been reported.
    wider = {
        name: failed
        for name, failed in findings.regressions.items()
        if name in comparison.old or failed.job.keeps_input
    }
    wider |= comparison.widened
    for failed in wider.values():
        yield from _widened(findings, failed)
    for name, first in _twins(findings, confirmed, options).items():
        found[name] = found[name]._replace(same_as=first)
        yield findings.jobs[name], Noticed(f"{name} may be the same failure as {first}")
        yield findings.jobs[name], found[name]
    brought = {*wider, *comparison.new, *findings.regressions}
    unsettled = {name: why for name, why in comparison.unsettled.items() if name not in brought}
    for name in sorted(unsettled.keys() & found.keys()):
        reason = f"it may be a regression, but {unsettled[name]}"
        yield findings.jobs[name], Evidence(Owed.FINDING, (name,), False, reason)
    old = [name for name in comparison.old if name not in brought]
    return BaseResult(tuple(old), tuple(unsettled))


def _as_new(findings: Findings, name: str) -> Iterator[tuple[Job, Event]]:
    before = findings.found[name]
    event = before._replace(new=before.new or not before.regressed, is_optional=False, accepted="")
    if event != before:
        findings.found[name] = event._replace(doubt="", weakness=0)
        yield findings.jobs[name], findings.found[name]


def _widened(findings: Findings, failed: FailedInput) -> Iterator[tuple[Job, Event]]:
    """Report an input that passes on the base. Unless its crash is accepted, that crash is new."""
    job = failed.job
    failed = witness_replays.unreduced(findings.home, failed)
    crash = failed.as_crash(findings.home)
    text = f"now also fails for an input that passes on the base: {shown_input(crash)}"
    decided = rulings.read(rulings.place(job.selected.found))
    if decided.acceptance(crash):
        yield job, Noticed(f"{crash.id} is accepted, but {text}")
        return
    yield from ((job, event) for event in findings.confirm(failed, job, SURE))
    widening = widening_by(crash)
    crash = witness_replays.make_example(findings.home, crash.id, failed)
    store.add(findings.home, crash.id, lambda known: dataclasses.replace(known, widening=widening))
    yield job, Noticed(f"{crash.id} counts as new, because it {text}")
    yield from _as_new(findings, crash.id)
    yield job, describe(crash, job, findings.suffix)


def _repeats(
    findings: Findings, names: Collection[str], options: Options
) -> Iterator[FailureRepeats]:
    """Yield the inputs with which each job has shown each of these crashes."""
    inputs: dict[tuple[str, str], list[bytes]] = collections.defaultdict(list)
    jobs = {job.name: job for job in findings.jobs.values()}
    for name in names:
        inputs[name, findings.jobs[name].name] += sorted(findings.inputs_of(name), key=_by_size)
    for name, offers in findings.witnesses.of_crashes():
        jobs[offers.job.name] = offers.job
        inputs[name, offers.job.name] += offers.inputs(expected=False)
    for (name, job), own in sorted(inputs.items()):
        if name in names and job not in options.resting:
            crash = store.load(findings.home, name)
            is_possible = findings.found[name].is_optional
            yield FailureRepeats(crash, jobs[job], [*dict.fromkeys(own)], is_possible)
            # The change may undo the fix of a witness that the search cannot find.
            stored = witness_replays.further_inputs(crash, jobs[job])
            yield FailureRepeats(
                crash, jobs[job], [data for data in stored if data not in own], is_possible
            )


def _expected(findings: Findings) -> Iterator[FailureRepeats]:
    """Yield the inputs of each failure that an `xfail` mark has kept from becoming a crash."""
    for _, offers in sorted(findings.witnesses.offers.items()):
        if inputs := offers.inputs(expected=True):
            with replay_cases.replaying(findings.home, offers.job, deterministic=True) as replayer:
                failure = replayer.attempt(inputs[0]).failure
            if failure is not None:
                crash = FailedInput(offers.job, inputs[0], failure).as_crash(findings.home)
                yield FailureRepeats(crash, offers.job, inputs)


def _by_size(data: bytes) -> tuple[int, bytes]:
    return len(data), data


def _twins(findings: Findings, names: Collection[str], options: Options) -> dict[str, str]:
    """Return the crashes of supplementary jobs that another job shows too, each with its ID there.

    Each target has its own IDs. The match is a guess, so it changes no verdict.
    """

    def location(name: str) -> tuple[object, ...]:
        return location_of(findings.failure_of(name)) or (name,)

    added = [name for name in names if findings.jobs[name].name in options.supplementary]
    others = (name for name in names if name not in added and not findings.found[name].is_optional)
    firsts = {location(name): name for name in others}
    undecided = (name for name in added if name not in findings.kept)
    return {name: firsts[location(name)] for name in undecided if location(name) in firsts}


def location_of(failure: Failure) -> tuple[object, ...]:
    """Return the type and the line of an exception, which no target changes, or else nothing."""
    frames = [frame for frame in failure.frames if not is_library(frame)]
    if failure.kind != "exception" or not frames:
        return ()
    return failure.type, frames[-1].module, frames[-1].line


def _failing(findings: Findings, crash: str) -> FailingCrash:
    event = findings.found[crash]
    inputs = findings.inputs_of(crash)
    is_known = not (event.new or event.regressed)
    is_regression = crash in findings.regressions
    return FailingCrash(
        crash,
        findings.jobs[crash],
        inputs,
        is_known,
        event.is_optional,
        is_regression=is_regression,
    )
