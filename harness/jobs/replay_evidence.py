"""Decides whether a replay is evidence that a crash is fixed.

It is if the same test ran, the detector that saw the crash was active, and the input passed, unless
an edit of the test alone has made it pass.
`runs.fix_check` then tries the other witnesses, and a search.
"""

from __future__ import annotations

import dataclasses
import pathlib
import time
from collections.abc import Sequence
from typing import NamedTuple

from fuzzfarm.harness.crashes import input_records, regressions, subject_identity
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash, Trial, tried
from fuzzfarm.harness.crashes.facts import Gap
from fuzzfarm.harness.crashes.lifecycle import only_test_differs
from fuzzfarm.harness.crashes.needs import Need
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.failures.masked import Scope, masked
from fuzzfarm.harness.jobs import (
    bare_inputs,
    replay_cases,
    replay_conditions,
    replay_meaning,
    replay_reach,
    witness_replays,
)
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Replayer, ReplayOutcome
from fuzzfarm.harness.jobs.replay_cases import ReplayCase
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.own_code import named_in, recognized, short_form
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.secrets.masking import mask
from fuzzfarm.targets.toolkit.caveats import Kind
from fuzzfarm.targets.toolkit.source_lines import Part


class Unshown(NamedTuple):
    """A crash whose examples have been replayed `tries` times without showing it."""

    crash: Crash
    outcomes: Sequence[ReplayOutcome]
    tries: int
    reason: str = ""
    """The suspected cause, in case the crash turns out to be flaky."""

    def gap(self, job: Job) -> Gap | None:
        """Return why one of the replays is no evidence of a fix, or None if all are."""
        gaps = (gap_in(outcome, job, self.crash) for outcome in self.outcomes)
        return next(filter(None, gaps), None)

    def trial(self, job: Job) -> Trial:
        """Return the record of the replays."""
        return replay_cases.trial(job, 0, self.tries, self.reason)

    def looks_fixed(self, job: Job) -> bool:
        """Return whether the examples have passed, and on newer code than they failed on."""
        return self.gap(job) is None and tried(self.crash, self.trial(job)).state == "fixed"


def gap_in(
    outcome: ReplayOutcome, job: Job, crash: Crash | None, needs: Sequence[Need] = ()
) -> Gap | None:
    """Return why a replay that did not show a crash is no evidence of a fix, or None if it is.

    A regression input may have no stored crash, but only the `needs` that were kept with it.
    """
    if outcome.refused is not None:
        return gap(outcome.refused)
    if outcome.failure is not None:
        own = job.selected.subject.instrument
        other = title(masked(outcome.failure, Scope(own=own)), own)
        return gap(f"the input now fails in another way, which may hide this crash: {other}")
    if found := _gap_in_caveats(outcome, crash):
        return found
    if crash is not None:
        if _is_another_test(job, crash):
            found_on = short_form(crash.example.selection)
            return gap(f"the crash was found on {found_on}, which did not run: replay it there")
        error = crash.example.failure.type.rpartition(".")[2]
        allowed = (text for kind, text in outcome.caveats if kind is Kind.ALLOWED_ERROR)
        if any(name.rpartition(".")[2] == error for name in allowed):
            return gap(f"the input still raises {error}, which is allowed", is_allowed=True)
        if doubt := bare_inputs.doubt_about_crash(outcome, job, crash):
            return gap(doubt)
        needs = replay_conditions.needs_of_stored(crash)
    reason = (
        replay_conditions.unmet(job, needs)
        or replay_reach.why_avoided(job, outcome.caveats, needs)
        or _why_unread(outcome, needs)
        or _why_unchanged(job, crash)
    )
    return gap(reason) if reason else None


def _gap_in_caveats(outcome: ReplayOutcome, crash: Crash | None) -> Gap | None:
    if change := replay_meaning.change_in(outcome):
        advice = "restore the test to check a fix"
        if crash is not None:
            advice += f", or run `triage dismiss {crash.id} --everywhere`"
        return gap(f"{change}: {advice}")
    for kind, text in outcome.caveats:
        if kind is Kind.NOT_RUN:
            return gap(text)
        if kind is Kind.NO_SWITCHES and crash is not None and _needs_switch(crash):
            return gap(f"the race may only have moved, because {text}")
        if kind is Kind.FALSE_PROPERTY:
            return gap(f"`false-properties` lists {text}", is_allowed=True)
    return None


def _needs_switch(crash: Crash) -> bool:
    """Return whether a crash was shown with a chosen switch between two threads."""
    shown = crash.example.failure.demonstration
    if shown is None or shown.line is None:
        return shown is not None and bool(shown.needs)
    return shown.line.part in (Part.SWITCH, Part.WAITS)


def gap_in_kept(outcome: ReplayOutcome, job: Job, name: str, crash: Crash | None) -> Gap | None:
    """Return why the replay of a regression input is no pass, given its crash if that is stored."""
    path = regressions.folder_to_keep_in(job.selected) / name
    if found := gap_in(outcome, job, None, _needs_of_kept(job, path, crash)):
        return found
    doubt = bare_inputs.doubt_about_kept(outcome, job, path)
    return gap(doubt) if doubt else None


def _needs_of_kept(job: Job, path: pathlib.Path, crash: Crash | None) -> Sequence[Need]:
    # The input runs on every subject of its check, but the needs are those of one package.
    kept = input_records.read(path)
    if not kept.package and crash is not None and crash.package == job.package:
        return replay_conditions.needs_of_stored(crash)
    return kept.needs if kept.package == job.package else ()


def required(outcome: ReplayOutcome, job: Job, crash: Crash | None) -> ReplayOutcome:
    """Return an outcome. Raise MissingError if it is a pass that shows nothing.

    The user may try a crash's input on other code, where it only has to run.
    """
    if outcome.failure is None:
        is_own = crash is not None and not _is_another_test(job, crash)
        found = gap_in(outcome, job, crash if is_own else None)
        if found and not found.is_allowed:
            raise MissingError(f"the input neither passed nor failed, because {found.reason}")
    return outcome


def first_failure(
    replayer: Replayer, job: Job, case: ReplayCase
) -> tuple[ReplayCase, ReplayOutcome]:
    """Replay an input, and if it passes, the other witnesses of its crash until one fails.

    Return that input and its outcome. If none fails, raise MissingError like `required`.
    """
    others = case.crash.other_cases if case.crash else ()
    outcomes = []
    for data in (case.data, *(sample.input for sample in others)):
        outcomes.append(replayer.run(data))
        if outcomes[-1].failure is not None:
            return dataclasses.replace(case, data=data), outcomes[-1]
    if case.crash and not _is_another_test(job, case.crash):
        for data in witness_replays.further_inputs(case.crash, job):
            outcome = replayer.attempt(data)
            if outcome.failure is not None and case.is_shown_by(outcome):
                return dataclasses.replace(case, data=data), outcome
    for outcome in outcomes:
        required(outcome, job, case.crash)
    return case, outcomes[0]


def gap(reason: str, *, is_allowed: bool = False) -> Gap:
    """Return the record of a replay that has just ended without evidence."""
    return Gap(time.time(), mask(reason), is_allowed)


def record_gap(home: Home, crash: Crash, found: Gap) -> Crash:
    """Store why a crash is not fixed, and return the updated crash."""
    return crashes.add(home, crash.id, lambda known: dataclasses.replace(known, last_gap=found))


def _why_unchanged(job: Job, crash: Crash | None) -> str:
    """Return why the pass of a crash's input shows no change of the code under test, or else ""."""
    if crash is None or not only_test_differs(replay_cases.trial(job, 0, 1), crash.trials.values()):
        return ""
    return (
        "only the test, its harness, adapter or kit has changed, and not the code under test: fix "
        f"the code, or if the test was wrong, run `triage dismiss {crash.id}`"
    )


def _why_unread(outcome: ReplayOutcome, needs: Sequence[Need]) -> str:
    """Return why a crash that a server only logged may have been logged unseen, or else ""."""
    for kind, path in outcome.caveats:
        if kind is Kind.UNREAD_LOG and Need(replay_conditions.OUTPUT) in needs:
            return f"the server reported a bug in {path}, which is not read: set `log` to that file"
    return ""


def _is_another_test(job: Job, crash: Crash) -> bool:
    """Return whether the user has chosen other code than that of the crash, or its new name."""
    selected = job.selected
    if selected.found.name != crash.target or selected.check_name not in crash.checks:
        return True
    if selected.subject_name in subject_identity.followed(crash).subjects:
        return False
    if job.engine.capabilities.tests_project:
        return False
    if job.server_names:
        return crash.package not in job.server_names and not crash.has_address
    then = named_in(crash.example.selection)[0]
    if not then:
        return True
    if then == named_in(selected.name)[0] or not job.usual_engine.is_python:
        return False  # another build of a binary may have any path
    try:
        return bool(recognized(then))
    except FarmError:
        return False
