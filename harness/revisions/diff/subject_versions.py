"""Makes the job for the base of the user's subject, and writes the calls that differ."""

from __future__ import annotations

import contextlib
import dataclasses
import marshal
import pathlib
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.checkout import Checkout, checkout_of
from fuzzfarm.harness.crashes import subject_identity
from fuzzfarm.harness.events.records import DiffExample
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.revisions import revision_builds
from fuzzfarm.harness.revisions.diff import examples
from fuzzfarm.harness.revisions.diff.confirmation import HANG_S, Confirmed
from fuzzfarm.harness.revisions.diff.subject_process import SubjectProcess
from fuzzfarm.harness.revisions.diff.subject_regressions import Regressions
from fuzzfarm.harness.revisions.diff.subject_search import Search
from fuzzfarm.harness.revisions.project_revisions import Builder
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.comparisons import WIDE, Operation, Written, source_of
from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import ProgramOutcome
from fuzzfarm.targets.kit.transcripts import WrittenCall
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import contracts
from fuzzfarm.targets.toolkit.binaries import builds
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.program import sessions

MOST_REPEATED: Final = 300
"""The number of fixed inputs that differ which are repeated in new processes."""
MOST_REDUCED: Final = 12
REDUCING_WORK: Final = 5_000_000
"""The number of wide inputs that differ which become examples, and the work for all of them."""
_AT_ONCE: Final = 8


class ChangedCall(NamedTuple):
    """A call whose outcome differs between the versions."""

    code: Sequence[str]
    found: Confirmed
    is_valid: bool
    """Whether the target knows that some implementation accepts its input."""
    points: Sequence[int]
    """The indexes of the changed statements that its input executes."""
    source: str
    in_language: DiffExample | None = None
    """The call in the language of the user's program."""

    @property
    def example(self) -> DiffExample:
        """The form in which the call is shown."""
        return self.in_language or examples.of_code(self.code, self.found)


def on_commit(job: Job, change: Changes) -> Job:
    """Return the job for the code of a change's base. Raise FarmError if it cannot run."""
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
    own = (*revision_builds.python_folders(job, checkout), *checkout.import_path(folders))
    return from_folders(job, name, (*own, *elsewhere))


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
    selected = on_base.selected.with_settings(program=entry.program.to_record(), build_failure="")
    assert job.home is not None, "a job that is compared has a state directory"
    packages = revision_builds.packages_of(selected)
    builder = Builder(Home(job.home), selected.name, today, packages, base=checkout.changes.commit)
    with builder.entered(folder, checkout.scratch):
        try:
            built = builder.prepared(selected, folder, checkout.scratch)
        except builds.BuildError as error:  # its log would vanish with the checkout
            raise type(error)(builder.reason(error, folder, "base")) from error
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


def changed_calls(search: Search, regressions: Regressions | None = None) -> list[ChangedCall]:
    """Return the differences that new processes repeat, apart from those that are regressions."""
    hidden = regressions.explained if regressions else set()
    keys = [key for key in search.answers if search.differs(key) and key not in hidden]
    fixed = search.by_turns(sorted((key for key in keys if source_of(key) != WIDE), key=len))
    wide = _reduced(search, [key for key in keys if source_of(key) == WIDE])
    for key in wide:
        if regressions and not search.answers[key][1].hangs:
            regressions.judge(key)  # a reduced input may break a rule that its origin did not
    keys = [key for key in (*wide, *fixed[:MOST_REPEATED]) if key not in hidden]
    if not keys:
        return []
    hanging = [key for key in keys if search.answers[key][1].hangs]
    keys = [key for key in keys if key not in hanging] + hanging[:1]  # each hang takes seconds
    well_formed = _replies(search.now, Operation.IS_WELL_FORMED, keys)
    base, now = (_written_twice(version, keys) for version in (search.base, search.now))
    found = []
    for key in (key for key in keys if key in base and key in now):
        if first := _first_difference(_stable(*base[key]), _stable(*now[key])):
            points = search.answers[key][1].points
            is_valid = well_formed.get(key, False)
            in_language = _in_language(base[key], now[key])
            found.append(ChangedCall(*first, is_valid, points, source_of(key), in_language))
    return found


def _replies(version: SubjectProcess, operation: Operation, keys: Sequence[str]) -> dict[str, Any]:
    version.ends = 0  # these few inputs must be shown, whatever the search has used up
    replies = zip(keys, version.ask(operation, keys), strict=False)
    return {key: reply for key, reply in replies if reply is not None}


def _written_twice(
    version: SubjectProcess, keys: Sequence[str]
) -> dict[str, tuple[Written, Written]]:
    first = _replies(version, Operation.WRITTEN, keys)
    version.close()
    second = _replies(version, Operation.WRITTEN, [*first])
    return {key: (Written(*first[key]), Written(*again)) for key, again in second.items()}


def _reduced(search: Search, keys: Sequence[str]) -> list[str]:
    """Return small inputs for the kinds of differences, and well-formed ones if there are any."""
    keys = sorted(keys, key=len)
    well_formed = _replies(search.now, Operation.IS_WELL_FORMED, keys[:MOST_REPEATED])
    keys = search.by_turns([key for key in keys if well_formed.get(key)] or keys)[:MOST_REDUCED]
    end = search.work + REDUCING_WORK
    found = []
    for number, key in enumerate(keys):
        own_end = search.work + 2 * (end - search.work) / (len(keys) - number + 1)
        found.append(_smallest(search, key, own_end))
    return [*dict.fromkeys(found)]


def _smallest(search: Search, key: str, end: float) -> str:
    def kind(key: str) -> tuple[str, str]:
        old, new = search.answers[key]
        return old.endings, new.endings

    seen = {key}
    waiting: list[str] = []
    is_new = True
    while search.work < end and not search.answers[key][1].hangs and not search.is_late(1.6):
        if is_new:
            smaller = search.now.ask_one(Operation.SMALLER, key) or ()
            waiting = [each for each in smaller if each not in seen]
        batch, waiting = waiting[:_AT_ONCE], waiting[_AT_ONCE:]
        if not batch:
            break
        search.send(batch)
        alike = (each for each in batch if search.differs(each) and kind(each) == kind(key))
        better = next(alike, "")
        is_new = bool(better)
        key = better or key
        seen.add(key)
    return key


def _calls_of(written: Written) -> Iterator[WrittenCall]:
    for code, data, outcome in marshal.loads(bytes.fromhex(written.calls)):
        yield WrittenCall(code, data, ProgramOutcome(*outcome))
    if written.hangs:  # a call is recorded when it ends, so only the other version knows this one
        yield WrittenCall((), "", ProgramOutcome(outcomes.STOPPED, cpu_s=HANG_S))


def _stable(first: Written, second: Written) -> Iterator[WrittenCall]:
    """Yield the calls of one version without the parts that vary, such as times."""
    for call, again in zip(_calls_of(first), _calls_of(second), strict=False):
        yield call._replace(outcome=call.outcome.shared_with(again.outcome))


def _in_language(base: Sequence[Written], now: Sequence[Written]) -> DiffExample | None:
    """Return the first call to a program whose reply has changed, given two runs of each."""
    # A new process may also make sample calls, so their positions are no guide.
    runs = [{tuple(code): text for code, text in run.of_program} for run in (*base, *now)]
    for code in runs[0]:
        before, before_again, after, after_again = (run.get(code, "") for run in runs)
        is_stable = (before, after) == (before_again, after_again)
        is_reworded = all(text.startswith(sessions.REJECTS) for text in (before, after))
        if is_stable and before != after and not is_reworded:
            if not before or not after:  # a call that crashes has no reply
                return None
            return DiffExample(code=code, before=before, after=after, test_before=(), test_after=())
    return None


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
