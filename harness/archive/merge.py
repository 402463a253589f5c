"""Brings the corpora of other homes into this one: their inputs, and what subjects made of them."""

from __future__ import annotations

import dataclasses
import pathlib

from fuzzfarm.harness.archive import local_corpus
from fuzzfarm.harness.home import Home, find_home
from fuzzfarm.targets.support.errors import FarmError


@dataclasses.dataclass(frozen=True, slots=True)
class Merged:
    """Harvest from one home: `inputs` are those it has, `new` those that were not here; what is
    damaged there, or too large, is `left_out`."""

    home: str
    inputs: int
    new: int
    left_out: int


def opened(path: pathlib.Path) -> Home:
    """Another home, for reading; FarmError when the folder is none."""
    home = find_home(path)
    if not any((home.root / name).is_dir() for name in ("corpus", "crashes")):
        raise FarmError(
            f"{path} is no home: it has neither corpus/ nor crashes/; packs of `fuzz corpus push` "
            f"are taken in by fuzz corpus pull {path}, archives by triage import {path}"
        )
    return home


def merge(home: Home, other: Home) -> Merged:
    """Take in what `other` keeps; it is not changed."""
    intake = local_corpus.Intake(home)
    inputs = came = 0
    for key in local_corpus.keys(other):
        names = local_corpus.files(other, key)
        inputs += len(names)
        for item in local_corpus.items(other, key, names):
            came += 1
            intake.take(item)
    intake.close()
    return Merged(str(other.root), inputs, intake.new, inputs - came)
