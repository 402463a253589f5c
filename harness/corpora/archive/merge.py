"""Merges the corpus inputs and verdicts of other state directories into this one."""

from __future__ import annotations

import dataclasses
import pathlib

from fuzzfarm.harness.corpora.archive import histories, local_corpus, measurements
from fuzzfarm.harness.support.home import Home, find_home
from fuzzfarm.targets.support.errors import FarmError


@dataclasses.dataclass(frozen=True, slots=True)
class MergeResult:
    """The result of merging one state directory.

    `inputs` counts its inputs, `new` those that were added here, and `left_out` those that were
    damaged or too large.
    """

    home: str
    inputs: int
    new: int
    left_out: int


def opened(path: pathlib.Path) -> Home:
    """Open another state directory for reading. Raise FarmError if the folder is not one."""
    home = find_home(path)
    if not any((home.root / name).is_dir() for name in ("corpus", "crashes")):
        raise FarmError(
            f"{path} is not a state directory, because it has neither corpus/ nor crashes/: use "
            f"`fuzz corpus pull {path}` for a corpus remote, or `triage import {path}` for an "
            "archive"
        )
    return home


def merge(home: Home, other: Home) -> MergeResult:
    """Copy the corpora of `other` into `home`, without modifying `other`."""
    intake = local_corpus.CorpusImporter(home)
    inputs = readable = 0
    for key in local_corpus.keys(other):
        names = local_corpus.files(other, key)
        inputs += len(names)
        for item in local_corpus.items(other, key, names):
            readable += 1
            intake.take(item)
    intake.close()
    histories.merge(home, other)
    measurements.merge(home, other)
    return MergeResult(str(other.root), inputs, intake.new, inputs - readable)
