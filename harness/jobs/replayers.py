"""Chooses the replayer that suits a job's engine."""

from __future__ import annotations

import pathlib

from fuzzfarm.harness.jobs.fork_replay import ForkReplayer
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.process_replay import ProcessReplayer
from fuzzfarm.harness.jobs.rehearsals import RehearsingReplayer
from fuzzfarm.harness.jobs.replay import Replayer


def replayer_for(job: Job, folder: pathlib.Path, *, deterministic: bool = False) -> Replayer:
    """Return a replayer that works in `folder`.

    With `deterministic`, only hang detection uses a clock.
    """

    def make(job: Job, folder: pathlib.Path, sandbox: str) -> Replayer:
        if job.usual_engine.forking is None:
            return ProcessReplayer(job, folder, sandbox)
        return ForkReplayer(job, folder, deterministic=deterministic, sandbox=sandbox)

    return RehearsingReplayer(job, folder, make)
