"""Runs a whole corpus on a subject, to find out which inputs add coverage."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import pathlib
import select
from collections.abc import Collection, Iterable
from typing import Final, NamedTuple

from fuzzfarm.harness.corpora.seeds import stage_seeds
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.worker import Worker
from fuzzfarm.harness.support.exit_status import InternalError as BrokeError
from fuzzfarm.harness.workers.protocol.corpus_index import NEEDED, REACHED, SPENT, lines_of
from fuzzfarm.harness.workers.protocol.messages import (
    Coverage,
    InternalError,
    Measured,
    Ready,
    Refused,
)
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder

MOST_DEATHS: Final = 30
"""The number of inputs that may crash the process before the measurement is abandoned."""
START_LIMIT_S: Final = deadlines.scaled(120.0)
"""The time limit for importing the subject, in wall-clock seconds."""
POLL_S: Final = 1.0


@dataclasses.dataclass(frozen=True, slots=True)
class CorpusReach:
    """A subject's verdicts on a corpus, and the feature counts of the needed and of all inputs."""

    verdicts: dict[str, str]
    needed_features: int
    all_features: int
    edges: int
    """The branches of all inputs, counted as in a run."""


def measure(
    job: Job, store: pathlib.Path, needed: Iterable[str], passed_over: Collection[str]
) -> CorpusReach:
    """Run the inputs in the folder `store` in a clean process, and return their verdicts.

    The inputs in `needed` run first, and those in `passed_over` are skipped. An input that crashes
    the process is marked `SPENT`, and the measurement restarts without it. Raise FarmError if the
    job cannot run.
    """
    deadly: dict[str, str] = {}
    needed = {*needed}
    while len(deadly) <= MOST_DEATHS:
        with temporary_folder("fuzzfarm-measure-") as scratch:
            spec = _spec(job, store, scratch, needed, (*passed_over, *deadly))
            verdicts, edges, code, data = _run_worker(job, spec)
            if code == 0:
                of_needed, of_all = json.loads(
                    (scratch / "job" / REACHED).read_text(encoding="ascii")
                )
                return CorpusReach(verdicts | deadly, of_needed, of_all, edges)
        if data is None:
            break
        deadly[hashlib.sha256(data).hexdigest()] = SPENT
    raise FarmError(
        f"{job.name}: the measuring process keeps crashing, so no inputs were removed for this "
        "subject"
    )


def edges_with_seeds(job: Job, inputs: Iterable[pathlib.Path]) -> int:
    """Return the branches that the job's seeds and these files reach together."""
    limit = job.selected.check.max_size_bytes
    sources = filter(
        pathlib.Path.is_dir, (job.seeds, *job.saved_seeds, *job.examples, *job.more_seeds)
    )
    with temporary_folder("fuzzfarm-measure-") as scratch:
        seeds = scratch / "seeds"
        store = scratch / "store"
        stage_seeds(sources, seeds, limit, limit)
        store.mkdir()
        for path in (*seeds.iterdir(), *inputs):
            with contextlib.suppress(FileNotFoundError):  # a run has just removed it
                data = path.read_bytes()
                (store / hashlib.sha256(data).hexdigest()).write_bytes(data)
        return measure(job, store, (), ()).edges


def _spec(
    job: Job,
    store: pathlib.Path,
    scratch: pathlib.Path,
    needed: Collection[str],
    passed_over: tuple[str, ...],
) -> Spec:
    index = scratch / "ledger"
    box = scratch / "box"
    index.write_bytes(lines_of(dict.fromkeys(needed, NEEDED)))
    box.mkdir()
    return dataclasses.replace(
        job.spec(scratch / "job"),
        corpus=str(box),
        store=str(store),
        index=str(index),
        deadly=passed_over,
        measure=True,
        writable=(str(scratch),),  # the worker creates a lock file next to its corpus index
    )


class _WorkerResult(NamedTuple):
    verdicts: dict[str, str]
    edges: int
    exit_code: int
    last_input: bytes | None


def _run_worker(job: Job, spec: Spec) -> _WorkerResult:
    """Run a worker until it exits, and return what it has measured."""
    verdicts: dict[str, str] = {}
    limit_s = START_LIMIT_S
    ended = None
    edges = 0
    if job.engine.measure is None:
        raise FarmError(f"{job.name}: engine {job.engine.name} cannot measure a corpus")
    worker = Worker(job.engine.measure(job.setting), spec)
    try:
        while ended is None:
            select.select(worker.fds, (), (), POLL_S)
            ended = worker.ended()
            for message in worker.messages():
                match message:
                    case Ready():
                        limit_s = job.selected.check.timeout_s * 2 + 5
                    case Measured(verdicts=measured):
                        verdicts |= measured
                    case Coverage():
                        edges = max(edges, message.edges)
                    case Refused(message=text, exit_code=_):
                        raise FarmError(f"{job.name}: {text}")
                    case InternalError(text=text):
                        raise BrokeError(text)
            worker.nudge_if_silent(limit_s)
    finally:
        worker.close()
    return _WorkerResult(verdicts, edges, ended, worker.last_input())
