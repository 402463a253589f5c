"""The corpora of a run: jobs that read the same kind of inputs of a target share one."""

from __future__ import annotations

import pathlib

from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.runs.corpus import Corpus
from fuzzfarm.harness.runs.corpus_claims import Claims
from fuzzfarm.harness.runs.inbox import Inbox

CLAIMS, INBOXES = ".claims", ".new"


class Corpora:
    """The corpora of one run on a home."""

    def __init__(self, home: Home, run: str) -> None:
        self._home = home
        self._run = run
        self._made: dict[pathlib.Path, Corpus] = {}

    def of(self, job: Job) -> Corpus:
        """The corpus of a job of this run."""
        target = job.selected.found.name
        folder = self._home.corpus(target, job.corpus)
        if folder not in self._made:
            self._made[folder] = Corpus(
                folder,
                Claims(folder.parent / CLAIMS / job.corpus),
                Inbox(folder.parent / INBOXES / job.corpus, self._run),
                set_aside=self._home.set_aside / "corpus" / target / job.corpus,
                max_size_bytes=job.selected.check.max_size_bytes,
            )
        return self._made[folder]


def worker_folders(corpus: Corpus) -> tuple[pathlib.Path, pathlib.Path]:
    """Return the folders in which all workers of the same target take locks and leave inputs."""
    return corpus.folder.parent / CLAIMS, corpus.folder.parent / INBOXES


def reader_of(job: Job) -> str:
    """Name of the reader whose needs a job stands for: its subject's, apart where an unusual
    engine was asked for.

    What one engine needs, another may see nothing in.
    """
    name = job.selected.subject_name
    return name if job.engine is job.usual_engine else f"{name}~{job.engine.name}"
