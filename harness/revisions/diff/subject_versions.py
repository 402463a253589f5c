"""Sends the same inputs to two versions of the user's subject, and finds the calls that differ."""

from __future__ import annotations

import contextlib
import dataclasses
import marshal
import pathlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.checkout import Checkout, checkout_of
from fuzzfarm.harness.crashes import subject_identity
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.revisions import revision_builds
from fuzzfarm.harness.revisions.diff.confirmation import HANG_S, Confirmed
from fuzzfarm.harness.runs.contracts import surveys
from fuzzfarm.harness.workers.protocol.surveys import VALID, InputResult, SurveyRequest
from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.frontends.pyfunction.as_subject import program_builds
from fuzzfarm.targets.frontends.pyfunction.as_subject.transcripts import WrittenCall
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import ProgramOutcome
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import contracts
from fuzzfarm.targets.toolkit.contracts import Contract

Results = Mapping[str, InputResult]
MOST_REPEATED: Final = 100
"""The number of inputs of one kind of difference that are repeated in new processes."""


class ChangedCall(NamedTuple):
    """A call whose outcome differs between the versions."""

    code: Sequence[str]
    found: Confirmed
    is_valid: bool
    """Whether the target knows that its input is valid."""
    points: Sequence[int]
    """The indexes of the changed statements that its input executes."""


def on_commit(job: Job, change: Changes) -> Job:
    """Return the job for the code of a change's base. Raise FarmError if that has no checkout."""
    described = job.selected.subject.described
    assert described is not None, "the user's code is always described"
    checkout = checkout_of(change)
    former = subject_identity.name_on_base(job.selected, change)
    name, options = user_code.split_options(former or "")
    if job.selected.program is not None:
        return _with_program_of(job, name, checkout)
    folders = (
        *(str(user_code.located(each)) for each in options.get("in", ())),
        *described.folders,
    )
    elsewhere = (folder for folder in folders if checkout.counterpart(folder) is None)
    return from_folders(job, name, (*checkout.import_path(folders), *elsewhere))


def _with_program_of(job: Job, name: str, checkout: Checkout) -> Job:
    """Return the job for the base's program. Raise FarmError if it has none, or that fails."""
    assert job.selected.program is not None, "the caller has checked that"
    today = pathlib.Path(job.selected.program.project)
    folder = checkout.counterpart(today)
    entry = None
    if folder is not None and folder.is_dir():
        with contextlib.chdir(folder):
            entry = default_subjects.program_named(job.selected.found.name, name)
    if folder is None or entry is None or entry.program is None:
        raise FarmError(f"the base has no {name}")
    if any(f"{today}/" in text for text in (entry.program.build, *entry.program.command)):
        raise FarmError(f"{name} names the working tree")
    on_base = from_folders(job, name, ())
    selected = program_builds.with_program(on_base.selected, entry.program)
    with revision_builds.entered(today, folder):
        built = program_builds.prepare(selected, checkout.folder.parents[1])
    return dataclasses.replace(on_base, selected=built)


def from_folders(job: Job, name: str, folders: Sequence[str]) -> Job:
    """Return the job for other code, as on first contact. It gets today's features and limits."""
    selected = job.selected
    described = selected.subject.described
    assert described is not None, "the user's code is always described"
    module, _, qualname = name.partition(":")
    declared = Contract(lacks=job.contract.lacks, features=job.contract.features)
    settings = {
        **described.settings,
        "module": module,
        "qualname": qualname,
        "own": [*selected.subject.instrument, module.partition(".")[0]],
        contracts.SETTING: declared.to_record(),
    }
    described = dataclasses.replace(described, settings=settings, folders=tuple(folders))
    subject = dataclasses.replace(selected.subject, described=described)
    on_base = dataclasses.replace(selected, subject=subject)
    return dataclasses.replace(job, selected=on_base, learned=Contract())


def changed_calls(
    jobs: tuple[Job, Job], results: tuple[Results, Results], request: SurveyRequest
) -> list[ChangedCall]:
    """Return the differences that new processes repeat. Each pair has the base first."""
    first_base, first_now = results
    keys = _differing(first_base, first_now)
    if not keys:
        return []
    request = request._replace(cases=0, pool=(), inputs=keys, counts_work=False)
    base, now = (surveys.ask(job, request) for job in jobs)
    if not (base and base.results and now and now.results):
        return []
    found = []
    for key in (key for key in now.results if key in base.results):
        before = _stable(first_base[key], base.results[key])
        after = _stable(first_now[key], now.results[key])
        if first := _first_difference(before, after):
            found.append(ChangedCall(*first, _is_valid(key), now.results[key]["points"]))
    return found


def is_cut_short(results: Results) -> bool:
    """Return whether a hang has kept some inputs from being sent."""
    return any(result["hangs"] for result in results.values())


def _is_valid(key: str) -> bool:
    return key.startswith(f"{VALID}:")


def _differing(before: Results, after: Results) -> list[str]:
    """Return the keys of the first inputs for each kind of difference."""
    kinds: dict[tuple[object, ...], list[str]] = {}
    for key, new in after.items():
        old = before.get(key, new)
        if old["calls"] == new["calls"] and not new["hangs"]:
            continue
        if first := _first_difference(_calls_of(old), _calls_of(new)):
            _, confirmed = first
            difference = confirmed.difference
            kind = difference.direction, difference.message, _is_valid(key)
            kinds.setdefault(kind, []).append(key)
    return [key for keys in kinds.values() for key in keys[:MOST_REPEATED]]


def _calls_of(result: InputResult) -> Iterator[WrittenCall]:
    if not result["calls"]:
        return
    for code, data, outcome in marshal.loads(bytes.fromhex(result["calls"])):
        yield WrittenCall(code, data, ProgramOutcome(*outcome))
    if result["hangs"]:  # a call is recorded when it ends, so only the other version knows this one
        yield WrittenCall((), "", ProgramOutcome(outcomes.STOPPED, cpu_s=HANG_S))


def _stable(first: InputResult, second: InputResult) -> Iterator[WrittenCall]:
    """Yield the calls of one version without the parts that vary, such as times."""
    for call, again in zip(_calls_of(first), _calls_of(second), strict=False):
        yield call._replace(outcome=call.outcome.shared_with(again.outcome))


def _first_difference(
    before: Iterator[WrittenCall], after: Iterator[WrittenCall]
) -> tuple[Sequence[str], Confirmed] | None:
    for old, new in zip(before, after, strict=False):
        if new.code and old.data != new.data:
            return None
        difference = outcomes.compared(old.outcome, new.outcome)
        if difference is not None and difference.direction != outcomes.REWORDED:
            return new.code or old.code, Confirmed(difference, old.outcome, new.outcome)
    return None
