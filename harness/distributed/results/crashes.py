"""Stores the crashes of all nodes in the user's state directory, and passes them on.

A node's record of a crash is never stored as it is. The coordinator takes the input, the failure
and the counts from it, and records an occurrence of one of the run's own jobs. So the crash ID, the
selection and requirements for replay, the times and all triage facts are the coordinator's.
"""

from __future__ import annotations

import dataclasses
import re
import time
from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final

from fuzzfarm.harness.crashes import attribution, pending, provenance, rulings, store, withheld
from fuzzfarm.harness.crashes import folder as crash_folder
from fuzzfarm.harness.crashes.crash import Crash, Occurrence, Seen, Trial, merge
from fuzzfarm.harness.crashes.examples import with_witnesses
from fuzzfarm.harness.crashes.witnesses import MOST_OF_ROUTE
from fuzzfarm.harness.distributed.results import parcel
from fuzzfarm.harness.distributed.results.parcel import ELSEWHERE, CrashNews
from fuzzfarm.harness.distributed.results.paths import Translator
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.masking_note import Masking
from fuzzfarm.harness.jobs import code_and_test
from fuzzfarm.harness.jobs.input_files import LARGEST_BYTES
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs.confirmation import rechecks
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.support.errors import FarmError

ORDER_CRASHES: Final = 100
"""The most crashes in one order."""
ORDER_BYTES: Final = 2 << 20
"""The size of crashes at which an order is full."""
MAX_COUNT: Final = 1 << 40
MAX_RUNS: Final = 1000
"""The most supervisors of one node whose occurrences of a crash are counted."""
MAX_VERSIONS: Final = 20
"""The most versions of a subject for which a run records attempts to reproduce one crash."""
MAX_RECORD_BYTES: Final = 4 << 20
"""The size limit of a node's `crash.json`, which grows when it is stored with indentation."""
MAX_IDS: Final = 1_000_000
"""The most pairs of a node and a crash in one run."""
_VERSION: Final = re.compile(r"[0-9A-Za-z][0-9A-Za-z.+!_-]{0,99}")
_SOURCE: Final = re.compile(r"[0-9A-Za-z.+_-]{0,500}")


class RejectedError(Exception):
    """A node's report of a crash cannot be accepted. The message is the reason."""


@dataclasses.dataclass(slots=True)
class SharedCrash:
    """A crash of the run's jobs, as it is stored in the user's state directory."""

    crash: Crash
    is_new: bool = False
    jobs: dict[str, None] = dataclasses.field(default_factory=dict)
    """The jobs in which the crash occurred in this run, in order."""
    counts: dict[tuple[str, str], int] = dataclasses.field(default_factory=dict)
    """The occurrences in this run, by node and by the node's own run."""
    trials: dict[str | None, Trial] = dataclasses.field(default_factory=dict)
    """The most conclusive reproduction attempt of this run for each version."""
    holders: set[str] = dataclasses.field(default_factory=set)
    """The nodes that have the current example."""
    files: Mapping[str, bytes] | None = None
    """The crash in the form in which nodes receive it."""


class Crashes:
    """The crashes of a run on the coordinator."""

    def __init__(self, plan: Plan) -> None:
        self._home = plan.home
        self._run = plan.options.run
        self._jobs = {job.selected.name: job for job in plan.jobs}
        found = {job.selected.found.name: job.selected.found for job in plan.jobs}
        self.rulings = {name: rulings.read(rulings.place(it)) for name, it in found.items()}
        """The user's triage decisions, by target."""
        self._ids: dict[tuple[str, str], str] = {}
        """The user's ID for each ID that a node has used."""
        self._recounted: dict[str, SharedCrash] = {}
        store.require_known(plan.home)
        names = {name for job in plan.jobs for name in rechecks.names_of(job)}
        stored = list(store.crashes(plan.home, names))
        self.entries = {it.id: SharedCrash(it) for it in stored if isinstance(it, Crash)}
        self.notices = [
            f"{it}; it was left unchanged" for it in stored if not isinstance(it, Crash)
        ]
        """Messages about the crash store that have not been reported yet."""

    def entry(self, node: str, name: str) -> SharedCrash | None:
        """Return the crash that a node knows under this ID, if the coordinator has it."""
        return self.entries.get(self._ids.get((node, name), name))

    def take(self, node: str, news: CrashNews, paths: Translator) -> None:
        """Store a node's news about a crash. Raise RejectedError if they are not valid."""
        counts = _counts(news.facts)
        trials = _trials(news.facts)
        if len(self._ids) >= MAX_IDS:
            raise RejectedError(f"the run has received {MAX_IDS:,} crashes")
        entry = self.entry(node, news.id)
        if news.files and not _is_as_good(entry, news.files):
            job, latest = self._rebuilt(news, paths)
            entry = self._entry_for(latest)
            self._ids[node, news.id] = latest.id
            entry.jobs.setdefault(job.selected.name)
            crash = self._with_example(entry, latest)
        elif entry is None:
            raise RejectedError("its input was never sent")
        else:
            crash = entry.crash
        for run, count in counts.items():
            key = (node, f"{news.id[:40]} {run}")
            entry.counts[key] = max(count, entry.counts.get(key, 0))
        crash = self._with_facts(entry, crash, [self._with_digests(crash, it) for it in trials])
        if counts:
            crash = self._with_jobs(entry, crash, news.facts)
        before = entry.crash
        is_known = crash.id in self.entries and self._run in before.runs
        entry.crash = crash
        if is_known and dataclasses.replace(crash, runs=before.runs) == before:
            self._recounted[crash.id] = entry  # every node sends a count for a common crash
        else:
            entry.crash = store.include(self._home, crash, self.notices.append)
            self.entries[crash.id] = entry
        if entry.crash.example.data != before.example.data:
            entry.holders = set()
            entry.files = None
        if news.files and news.files["input"] == entry.crash.data:
            entry.holders.add(node)

    def _with_digests(self, crash: Crash, trial: Trial) -> Trial:
        """Return a node's trial with the digests of the project, if the node ran the same code."""
        job = self._jobs.get(crash.example.selection)
        if job is None or job.source != trial.source:
            return trial
        digests = code_and_test.digests_of(job, crash.example.failure)
        return dataclasses.replace(trial, digests=digests)

    def flush(self) -> None:
        """Store the counts of occurrences that have changed since the last call."""
        while self._recounted:
            entry = self._recounted.popitem()[1]
            entry.crash = store.include(self._home, entry.crash, self.notices.append)

    def _rebuilt(self, news: CrashNews, paths: Translator) -> tuple[Job, Crash]:
        """Return the job of a node's crash, and the crash as that job would record it here."""
        if len(news.files["crash.json"]) > MAX_RECORD_BYTES:
            raise RejectedError(f"its record is larger than {MAX_RECORD_BYTES >> 20} MiB")
        theirs = crash_folder.parse(news.id, news.files)
        if not isinstance(theirs, Crash):
            raise RejectedError(theirs.reason)
        example = theirs.example
        job, version = self._job_of(example.selection)
        if example.size_bytes > LARGEST_BYTES or example.failed > example.tries:
            raise RejectedError("its input is too large, or its counts contradict each other")
        if not _SOURCE.fullmatch(example.source):
            raise RejectedError("the digest of its code is malformed")
        selected = job.selected
        occurrence = Occurrence(
            selected.found.name,
            selected.check_name,
            selected.subject_name,
            job.package,
            version,
            _without_ids(paths.failure(example.failure)),
            selected.subject.instrument,
            example.data,
            self._run,
            time.time(),
            requirements=job.with_,
            failed=example.failed,
            tries=example.tries,
            source=example.source,
            former_packages=job.server_names[1:],
        )
        latest, _ = store.identified(self._home, attribution.attributed(occurrence, selected.found))
        ruled = self.rulings[occurrence.target].ruled(latest)
        ruled = dataclasses.replace(
            ruled,
            example=dataclasses.replace(
                ruled.example, replaced_s=min(example.replaced_s, time.time())
            ),
            runs=latest.runs,
            trials={},
            samples=theirs.samples,
        )
        selection = ruled.example.witness.selection
        own = (witness for witness in theirs.witnesses if witness.selection == selection)
        return job, with_witnesses(ruled, own)

    def _job_of(self, selection: str) -> tuple[Job, str | None]:
        """Return the job of this run that a selection names, and the version that was tested."""
        name, _, version = selection.rpartition("==")
        if job := self._jobs.get(selection):
            return job, job.selected.version
        if _VERSION.fullmatch(version):
            if job := self._jobs.get(name):
                return job, version
            for job in self._jobs.values():  # a pin such as `8.1` is recorded as `8.1.0`
                if rechecks.names_of(job)[0] == name:
                    return job, version
        raise RejectedError("its selection is not a job of this run")

    def _entry_for(self, crash: Crash) -> SharedCrash:
        if crash.id in self.entries:
            return self.entries[crash.id]
        known = pending.known(self._home, (crash.id, *crash.aliases))
        if isinstance(known, Crash) and known.id == crash.id:
            self.entries[crash.id] = SharedCrash(known)
            return self.entries[crash.id]
        return SharedCrash(crash, is_new=known is None and not withheld.has(self._home, crash))

    def _with_example(self, entry: SharedCrash, latest: Crash) -> Crash:
        """Merge a node's crash into the entry's. The input of an earlier run is never lost."""
        known = entry.crash
        try:
            merged = merge(known, latest)
        except ValueError as error:
            raise RejectedError(str(error)) from error
        if merged.data == known.data and merged.example.reproduced == known.example.reproduced:
            return dataclasses.replace(merged, example=known.example, fingerprint=known.fingerprint)
        if not entry.is_new and merged.data != known.data:
            path = self._home.set_aside / "replaced" / known.id / known.example.sha256
            path.parent.mkdir(parents=True, exist_ok=True)
            write_atomic(path, known.data)
        return merged

    def _with_facts(self, entry: SharedCrash, crash: Crash, trials: Collection[Trial]) -> Crash:
        """Return the crash with this run's occurrences and most conclusive attempts."""
        facts = {}
        for trial in trials:
            best = entry.trials.get(trial.version)
            has_room = len(entry.trials) < MAX_VERSIONS
            if has_room if best is None else _weight(trial) > _weight(best):
                entry.trials[trial.version] = facts[trial.key] = trial
        runs = dict(crash.runs)
        total = min(sum(entry.counts.values()), MAX_COUNT)
        before = runs.get(self._run)
        if total and (before is None or total > before.count):
            versions = {it.version for it in entry.trials.values() if it.version and it.failed}
            versions.update(before.versions if before else ())
            now_s = time.time()
            first_s = before.first_s if before else now_s
            runs[self._run] = Seen(total, first_s, now_s, tuple(sorted(versions)))
        return dataclasses.replace(crash, runs=runs, trials={**crash.trials, **facts})

    def _with_jobs(self, entry: SharedCrash, crash: Crash, facts: Mapping[str, Any]) -> Crash:
        """Return the crash with the checks and subjects of this run in which a node saw it."""
        match facts:
            case {"checks": list(checks), "subjects": list(subjects)}:
                for name, job in self._jobs.items():
                    it = job.selected
                    is_named = it.check_name in checks and it.subject_name in subjects
                    if is_named and it.found.name == crash.target:
                        entry.jobs.setdefault(name)
                        crash = dataclasses.replace(
                            crash,
                            checks=tuple(sorted({*crash.checks, it.check_name})),
                            subjects=tuple(sorted({*crash.subjects, it.subject_name})),
                        )
        return crash

    def give(self, node: str, jobs: Collection[str]) -> Iterator[CrashNews]:
        """Yield the next crashes of these jobs' targets that a node lacks, newest first."""
        targets = {self._jobs[job].selected.found.name for job in jobs if job in self._jobs}
        number = size_bytes = 0
        for entry in reversed(self.entries.values()):
            crash = entry.crash
            if node in entry.holders or crash.target not in targets or crash.example.has_secret:
                continue
            if number >= ORDER_CRASHES or size_bytes >= ORDER_BYTES:
                return
            entry.holders.add(node)
            entry.files = entry.files or parcel.files_of(_for_nodes(crash))
            number += 1
            size_bytes += sum(map(len, entry.files.values()))
            yield CrashNews(crash.id, files=entry.files)

    def current(self, entry: SharedCrash) -> Crash:
        """Return a crash as it is stored now, because the user may have minimized it meanwhile."""
        try:
            return store.load(self._home, entry.crash.id)
        except FarmError:
            return entry.crash


def _without_ids(failure: Failure) -> Failure:
    """Return a failure without the crash IDs that a node stored when it masked its own secrets.

    They cannot be verified, and would let a node rename one of the user's crashes.
    """
    spans = failure.masking.input_spans if failure.masking else ()
    return dataclasses.replace(failure, masking=Masking(input_spans=spans) if spans else None)


def _is_as_good(entry: SharedCrash | None, files: Mapping[str, bytes]) -> bool:
    """Return whether a node's record adds no input to a crash, without parsing the record."""
    if entry is None or b'"replaced_s":' in files["crash.json"]:
        return False
    if b'"witnesses":' in files["crash.json"] and len(entry.crash.witnesses) < MOST_OF_ROUTE:
        return False
    example = entry.crash.example
    data = files["input"]
    return example.failed == example.tries > 0 and example.size_bytes <= len(data)


def _for_nodes(crash: Crash) -> Crash:
    """Return a crash without its history, so that a node can recognize its own occurrences."""
    seen = Seen(crash.count, crash.first_s, crash.last_s, crash.versions)
    return dataclasses.replace(crash, runs={ELSEWHERE: seen}, issues={}, bisections={})


def _weight(trial: Trial) -> tuple[bool, bool]:
    """Return a sort key by which a confirmed failure outranks a flaky one, and that one a pass."""
    return trial.failed > 0, trial.failed == trial.tries


def _counts(facts: Mapping[str, Any]) -> dict[str, int]:
    counts = {}
    for record in _records(facts, "runs"):
        match record:
            case [str(run), int(count)] if 0 < count < MAX_COUNT:
                counts[run[:200]] = count
            case _:
                raise RejectedError("its occurrences are malformed")
    return counts


def _trials(facts: Mapping[str, Any]) -> list[Trial]:
    trials = []
    for record in _records(facts, "trials"):
        match record:
            case [str() | None as version, int(failed), int(tries), str(source)] if (
                0 <= failed <= tries
                and 0 < tries < MAX_COUNT
                and _VERSION.fullmatch(version or "0")
                and _SOURCE.fullmatch(source)
            ):
                trial = Trial(version or None, time.time(), failed, tries, source=source)
                trials.append(dataclasses.replace(trial, provenance=provenance.current()))
            case _:
                raise RejectedError("its reproduction attempts are malformed")
    return trials


def _records(facts: Mapping[str, Any], name: str) -> list[Any]:
    records = facts.get(name)
    if not isinstance(records, list) or len(records) > MAX_RUNS:
        raise RejectedError(f"its field `{name}` is malformed")
    return records
