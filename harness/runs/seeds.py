"""Stages the seed inputs of a job in one folder for its workers."""

from __future__ import annotations

import pathlib
from collections.abc import Iterable

LARGE_BYTES = 1024
"""Larger seeds are run once and not mutated."""


def too_big(size_bytes: int, limit_bytes: int) -> str:
    """Return the message for a file that exceeds the check's maximum input size."""
    return f"{size_bytes} bytes, but this check accepts at most {limit_bytes}"


def stage_seeds(
    sources: Iterable[pathlib.Path],
    into: pathlib.Path,
    max_size_bytes: int,
    large_bytes: int = LARGE_BYTES,
) -> tuple[tuple[str, ...], list[str]]:
    """Link the usable seed files in the folders `sources` into the folder `into`.

    Return the paths of the seeds larger than `large_bytes`, and a message for each file that is too
    big for the check or unreadable. Large seeds are not linked, because libFuzzer would grow its
    inputs to the length of the longest seed.
    """
    into.mkdir(parents=True, exist_ok=True)
    problems: list[str] = []
    large: list[str] = []
    linked = 0
    for source in sources:
        for path in sorted(source.rglob("*")):
            try:
                if path.is_dir() or any(
                    part.startswith(".") for part in path.relative_to(source).parts
                ):
                    continue
                status = path.stat()
                if not path.is_file():
                    problems.append(f"seed {path}: not a regular file; left out")
                elif status.st_size > max_size_bytes:
                    problems.append(
                        f"seed {path}: {too_big(status.st_size, max_size_bytes)}; left out"
                    )
                else:
                    with path.open("rb") as file:
                        file.read(1)  # report an unreadable file here, not in a worker
                    if status.st_size > large_bytes:
                        large.append(str(path.resolve()))
                    else:
                        (into / f"{linked:06d}").symlink_to(path.resolve())
                        linked += 1
            except OSError as error:
                problems.append(f"seed {path}: {error.strerror}; left out")
    return tuple(large), problems
