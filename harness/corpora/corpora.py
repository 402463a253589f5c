"""The corpora of a run. Jobs of one check that take the same input format share a corpus."""

from __future__ import annotations

import pathlib

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.corpus import Corpus
from fuzzfarm.harness.corpora.corpus_claims import Claims
from fuzzfarm.harness.corpora.history import History
from fuzzfarm.harness.corpora.inbox import Inbox
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.instrumentation import sys_monitoring

CLAIMS = ".claims"
INBOXES = ".new"


class Corpora:
    """The corpora that one run uses in a state directory."""

    def __init__(self, home: Home, run: str) -> None:
        self._home = home
        self._run = run
        self._made: dict[pathlib.Path, Corpus] = {}

    def of(self, job: Job) -> Corpus:
        """Return the corpus of a job."""
        target = job.selected.found.name
        folder = self._home.corpus(target, job.corpus)
        if folder not in self._made:
            self._made[folder] = Corpus(
                folder,
                Claims(
                    folder.parent / CLAIMS / job.corpus,
                    are_disjoint=job.engine.capabilities.tests_project,
                ),
                Inbox(folder.parent / INBOXES / job.corpus, self._run),
                set_aside=self._home.set_aside / "corpus" / target / job.corpus,
                max_size_bytes=job.selected.check.max_size_bytes,
            )
        return self._made[folder]


def worker_folders(corpus: Corpus) -> tuple[pathlib.Path, pathlib.Path]:
    """Return the folders in which all workers of the same target take locks and leave inputs."""
    return corpus.folder.parent / CLAIMS, corpus.folder.parent / INBOXES


def reader_of(job: Job) -> str:
    """Return the name under which the job's results are recorded in the corpus index.

    This is the subject's name, plus the engine's name if the job does not use the default engine.
    An input that adds coverage for one engine may add none for another. The same holds for a
    Python worker with and without atheris, or with and without instrumented extensions.
    """
    name = job.selected.subject_name
    if job.engine is not job.usual_engine:
        name += f"~{job.engine.name}"
    if job.extensions:
        name += "~native"
    return f"{name}~traced" if is_traced(job) else name


def history_path(job: Job, corpus: Corpus) -> pathlib.Path:
    """Return the file of a job's history."""
    pin = f"=={job.selected.version}" if job.selected.version else ""
    return history_files.path_of(corpus.claims.path(reader_of(job) + pin))


def is_traced(job: Job) -> bool:
    """Return whether the job's workers get their coverage without atheris."""
    return job.engine.is_python and not sys_monitoring.finds_atheris()


def stored_history(job: Job, corpus: Corpus) -> History:
    """Return the history of a job, in the way in which this version counts its branches."""
    history = history_files.read(history_path(job, corpus))
    if job.engine.capabilities.tests_project:
        history.count_once()
    return history
