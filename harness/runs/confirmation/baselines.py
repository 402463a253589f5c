"""Keeps the baseline of a job, and finds the inputs that passed there and fail now."""

from __future__ import annotations

import collections
import contextlib
import functools
import pathlib
import time
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.corpora.baseline import KEY_DIGITS, NO_PASS, Baseline, key_of
from fuzzfarm.harness.corpora.code_changes import code_with_packages, conditions_of
from fuzzfarm.harness.corpora.corpora import reader_of
from fuzzfarm.harness.corpora.corpus import Corpus
from fuzzfarm.harness.jobs import single_task
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.workers.analysis import input_outcomes
from fuzzfarm.harness.workers.analysis.input_outcomes import InputOutcome
from fuzzfarm.harness.workers.corpus.corpus_backlog import read_plain
from fuzzfarm.harness.workers.further_inputs import MAX_BYTES
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import front_ends

MOST_NEW: Final = 3000
"""The number of inputs that one run reads in order to add them to a baseline."""
MOST_PROCESSES: Final = 3
"""The number of processes for one job, each of which an input may end."""
LONGEST_S: Final = deadlines.scaled(60.0)


def has_baseline(job: Job) -> bool:
    """Return whether a job runs the user's own code, and its inputs alone decide the outcome."""
    able = job.usual_engine.capabilities
    if able.repeats_trials or able.is_finite or job.has_server:
        return False
    if front_ends.is_of_package(job.name):  # an exception there is often no failure
        return False
    return (job.selected.is_users or able.tests_project) and job.usual_engine.is_python


class JobBaseline:
    """The baseline of one job in a run. Create it before the run removes inputs from the corpus."""

    def __init__(self, job: Job, corpus: Corpus, seeds: pathlib.Path, stored: Baseline) -> None:
        self.job = job
        self._corpus = corpus
        self._seeds = seeds
        self.baseline = stored
        if stored.results and stored.conditions != self._current.conditions:
            self.baseline = Baseline()
        # An input that fails without new coverage counts as redundant, and so is soon removed.
        self._passed: dict[str, bytes] = {}
        if self.is_outdated:
            files = corpus.folder.glob("[!.]*")
            self._passed = _read(path for path in files if self._has_passed(path.name[:KEY_DIGITS]))

    @functools.cached_property
    def _current(self) -> Baseline:
        return Baseline(code_with_packages(self.job), conditions_of(self.job))

    @property
    def is_outdated(self) -> bool:
        """Whether the baseline has results of other code."""
        return bool(self.baseline.results) and self.baseline.code != self._current.code

    def _has_passed(self, key: str) -> bool:
        return self.baseline.results.get(key, NO_PASS) != NO_PASS

    def renew(self, limit_s: float) -> list[list[bytes]]:
        """Bring `baseline` up to date, and return the inputs that have stopped passing.

        Those with the same failure share a list. New inputs are added until `limit_s` has passed.
        """
        before = self.baseline
        seeds = _read(self._seeds.glob("*"))
        files = self._measured_files()
        required: dict[str, bytes] = {}
        results: dict[str, str] = {}
        if self.is_outdated:
            required = self._passed | {key: seeds[key] for key in seeds if self._has_passed(key)}
        else:
            results = {
                key: before.results[key] for key in (*seeds, *files) if key in before.results
            }
        new = seeds | _read([files[key] for key in files if key not in results][:MOST_NEW])
        inputs = _smallest_first(required.values())
        if not before.with_results(results).is_full:
            inputs += _smallest_first(new[key] for key in new.keys() - required - results.keys())
        outcomes = _outcomes_of(self.job, inputs, len(required), limit_s)
        if outcomes:  # otherwise the baseline has to outlast a commit that cannot be imported
            self.baseline = self._current.with_results(results | _as_results(outcomes))
        failing = collections.defaultdict[str, list[bytes]](list)
        for data, outcome in outcomes.items():
            if outcome.fingerprint and before.has_passed(data, outcome.meaning):
                failing[outcome.fingerprint].append(data)
        return [*failing.values()]

    def _measured_files(self) -> dict[str, pathlib.Path]:
        """Return the files of the corpus that the job's own workers have run and not excluded."""
        verdicts = self._corpus.claims.verdicts(reader_of(self.job))
        return {
            path.name[:KEY_DIGITS]: path
            for path in sorted(self._corpus.folder.glob("[!.]*"))
            if verdicts.get(path.name) in (NEEDED, IDLE)
        }


def _read(paths: Iterable[pathlib.Path]) -> dict[str, bytes]:
    found = {}
    for path in paths:
        with contextlib.suppress(OSError):  # another run may have removed it
            if (data := read_plain(str(path), MAX_BYTES)) is not None:
                found[key_of(data)] = data
    return found


def _smallest_first(inputs: Iterable[bytes]) -> list[bytes]:
    return sorted(inputs, key=lambda data: (len(data), data))


def _as_results(outcomes: Mapping[bytes, InputOutcome]) -> dict[str, str]:
    results = {}
    for data, outcome in outcomes.items():
        has_passed = outcome.meaning and not outcome.fingerprint
        results[key_of(data)] = outcome.meaning if has_passed else NO_PASS
    return results


def _outcomes_of(
    job: Job, inputs: Sequence[bytes], required: int, limit_s: float
) -> dict[bytes, InputOutcome]:
    """Return the outcomes of the first `required` inputs, and of those that fit into `limit_s`."""
    results: list[InputOutcome] = []
    end_s = time.monotonic() + LONGEST_S
    for _ in range(MOST_PROCESSES):
        left_s = end_s - time.monotonic()
        if len(results) >= len(inputs) or left_s <= 0 or signals.received():
            break
        with temporary_folder("fuzzfarm-baseline-") as scratch:
            file = scratch / "inputs"
            file.write_text("\n".join(data.hex() for data in inputs[len(results) :]), "ascii")
            task = [input_outcomes.__name__, str(required - len(results)), str(limit_s)]
            try:
                single_task.run(job, task, [file], scratch, left_s)
            except RuntimeError:  # an input may kill its process like a signal from outside
                if not _ends_fatally(input_outcomes.results_in(scratch)):
                    raise
            found = input_outcomes.results_in(scratch)
        results += found
        if not _ends_fatally(found):
            break
    return dict(zip(inputs, results, strict=False))


def _ends_fatally(results: Sequence[InputOutcome]) -> bool:
    return bool(results) and results[-1].fingerprint == input_outcomes.FATAL
