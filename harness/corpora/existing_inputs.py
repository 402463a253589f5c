"""The inputs that a job has before it mutates anything, which `-runs=0` runs."""

from __future__ import annotations

import hashlib
import os
import pathlib
from collections.abc import Iterator, Mapping, Sequence

from fuzzfarm.harness.crashes import regressions
from fuzzfarm.harness.jobs.input_files import Input, files_in, read
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.toolkit.front_ends import CommonSettings


def of(
    home: Home, job: Job, folders: Sequence[pathlib.Path], files: Sequence[pathlib.Path]
) -> Iterator[Input]:
    """Yield the given files if there are any, and otherwise all inputs of the job.

    Those are the files in the folders, the regression inputs, the seeds and the stored corpus. As
    in libFuzzer, the empty input runs too, and `-max_len` truncates each input.
    """
    max_len = _max_len(job)
    named = map(read, files_in((*files, *folders)))
    seen: set[bytes] = set()
    for is_named, inputs in ((True, named), (False, () if files else _own(home, job))):
        for item in inputs:
            data = item.data if max_len is None else item.data[:max_len]  # a slice has no meaning
            digest = hashlib.sha256(data).digest()
            if is_named or digest not in seen:
                yield item._replace(data=data)
            if not item.problem:
                seen.add(digest)


def count(home: Home, job: Job, folders: Sequence[pathlib.Path]) -> int:
    """Return the number of the job's inputs."""
    return sum(1 for _ in of(home, job, folders, ()))


def kept_by_content(job: Job, inherited: Mapping[str, bytes]) -> dict[bytes, list[str]]:
    """Return the names of the job's regression inputs, by the bytes with which they run."""
    own = ((name, data[: _max_len(job)]) for name, data in regressions.of(job.selected))
    names: dict[bytes, list[str]] = {}
    for name, data in (*inherited.items(), *own):
        names.setdefault(data, []).append(name)
    return names


def _max_len(job: Job) -> int | None:
    flags = CommonSettings.of_subject(job.selected.subject).flags or {}
    return flags.get("max_len") or None


def _own(home: Home, job: Job) -> Iterator[Input]:
    for crash, data in regressions.of(job.selected):
        yield Input(f"the regression input {crash}", data)
    stored = home.corpus(job.selected.found.name, job.corpus)
    described = job.selected.subject.described
    # `job.seeds` has copies of these, but a failing seed should be reported by its own name.
    seeds = CommonSettings.of(described.settings).seeds if described else ()
    folders = (
        *(pathlib.Path(os.path.relpath(it)) for it in seeds),
        job.seeds,
        *job.saved_seeds,
        stored,
    )
    yield from map(read, files_in(it for it in folders if it.is_dir()))
    if job.usual_engine.inputs.allows_empty:
        yield Input("the empty input", b"")
