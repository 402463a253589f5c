"""Names the seeds in a text format that a job cannot use, or may read in an unexpected way."""

from __future__ import annotations

import itertools
import os
import pathlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

MOST_FILES: Final = 5000
"""The number of files that are read for one job, because the run waits for them."""
MOST_NAMED: Final = 20


def problems(jobs: Iterable[Job], given: Sequence[pathlib.Path]) -> Iterator[tuple[str, Job]]:
    """Yield a line for each such seed, with its job. `given` are the folders of `--seeds`."""
    for job in {job.name.partition("#")[0]: job for job in jobs}.values():
        if job.usual_engine.inputs.review is not None:
            found = list(_of(job, given))
            yield from ((line, job) for line in found[:MOST_NAMED])
            if more := len(found[MOST_NAMED:]):
                yield f"{more:,} more seeds have problems", job


def _of(job: Job, given: Sequence[pathlib.Path]) -> Iterator[str]:
    from fuzzfarm.harness.jobs import input_files

    described = job.selected.subject.described
    # `job.seeds` has copies of these, but under other names.
    own = CommonSettings.of(described.settings).seeds if described and job.inputs.collect else None
    folders = [*(map(pathlib.Path, own) if own else [job.seeds]), *job.saved_seeds, *given]
    for path in itertools.islice(_files(folders), MOST_FILES):
        item = input_files.read(path)
        if item.problem or len(item.data) > job.selected.check.max_size_bytes:
            continue  # staging the seeds reports it
        item = input_files.checked(job, item, is_seed=True)
        if item.problem or item.warning:
            yield f"seed {path}: {item.warning or f'{item.problem}; left out'}"


def _files(folders: Iterable[pathlib.Path]) -> Iterator[pathlib.Path]:
    for folder in folders:
        for parent, inner, names in os.walk(folder):
            inner[:] = sorted(name for name in inner if not name.startswith("."))
            yield from (pathlib.Path(parent, name) for name in sorted(names) if name[0] != ".")
