"""The list of the seeds that a worker takes up while it fuzzes, instead of before it starts."""

from __future__ import annotations

import collections
import os
import pathlib
from collections.abc import Iterable

from fuzzfarm.harness.workers.protocol.spec import Spec

_SUFFIX = ".later"


def write(staged: pathlib.Path, paths: Iterable[str]) -> None:
    """Store the paths next to the folder in which the first seeds are staged."""
    staged.with_suffix(_SUFFIX).write_bytes(b"\0".join(map(os.fsencode, paths)))


def read(spec: Spec) -> collections.deque[str]:
    """Return the paths. Each process starts at another one, so that none is always the last."""
    lists = (pathlib.Path(folder).with_suffix(_SUFFIX) for folder in spec.seeds)
    texts = (os.fsdecode(file.read_bytes()) for file in lists if file.is_file())
    paths = collections.deque(path for text in texts for path in text.split("\0"))
    paths.rotate(spec.seed % max(len(paths), 1))
    return paths
