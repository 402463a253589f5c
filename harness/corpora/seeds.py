"""Stages the seed inputs of a job in one folder for its workers."""

from __future__ import annotations

import os
import pathlib
import stat
from collections.abc import Iterable, Iterator

from fuzzfarm.harness.workers.protocol import later_seeds
from fuzzfarm.targets.support.folder_walk import files_below

LARGE_BYTES = 1024
"""Larger seeds are run once and not mutated."""
FIRST = 200
"""The number of seeds that a worker starts with if it takes up the others while it fuzzes."""
MANY = 1000
"""The number of seeds above which it does so."""


def too_big(size_bytes: int, limit_bytes: int) -> str:
    """Return the message for a file that exceeds the check's maximum input size."""
    return f"{size_bytes} bytes, but this check accepts at most {limit_bytes}"


def stage_seeds(
    sources: Iterable[pathlib.Path],
    into: pathlib.Path,
    max_size_bytes: int,
    large_bytes: int = LARGE_BYTES,
    *,
    may_defer: bool = False,
) -> tuple[tuple[str, ...], list[str]]:
    """Link the usable seed files in the folders `sources` into the folder `into`.

    Return the paths of the seeds larger than `large_bytes`, and a message for each file that is too
    big for the check or unreadable. Large seeds are not linked, because they would make every
    execution slower. With `may_defer`, only a sample of a large number of
    seeds is staged, and the others are listed for later.
    """
    into.mkdir(parents=True, exist_ok=True)
    problems: list[str] = []
    sizes = dict(it for source in sources for it in _usable(source, max_size_bytes, problems))
    first = list(sizes)
    if may_defer and len(sizes) > MANY:
        # The longest seed sets the length of the longest input.
        sample = {*first[:: len(first) // FIRST], max(sizes, key=sizes.__getitem__)}
        later_seeds.write(into, [path for path in first if path not in sample])
        first = [path for path in first if path in sample]
    for number, path in enumerate(it for it in first if sizes[it] <= large_bytes):
        (into / f"{number:06d}").symlink_to(path)
    return tuple(path for path in first if sizes[path] > large_bytes), problems


def _usable(
    source: pathlib.Path, max_size_bytes: int, problems: list[str]
) -> Iterator[tuple[str, int]]:
    """Yield the absolute path and the size of each seed, and add the others to `problems`."""
    real = str(source.resolve())
    for name in files_below(real):
        path = f"{real}/{name}"
        try:
            status = os.stat(path)  # noqa: PTH116 - several times as fast as pathlib
            problem = _objection(path, status, max_size_bytes)
        except OSError as error:
            problem = str(error.strerror)
        if problem:
            problems.append(f"seed {source / name}: {problem}; left out")
        else:
            yield path, status.st_size


def _objection(path: str, status: os.stat_result, max_size_bytes: int) -> str:
    if not stat.S_ISREG(status.st_mode):
        return "not a regular file"
    if status.st_size > max_size_bytes:
        return too_big(status.st_size, max_size_bytes)
    with open(path, "rb", buffering=0) as file:  # noqa: PTH123 - pathlib is slower for many seeds
        file.read(1)  # report an unreadable file here, not in a worker
    return ""
