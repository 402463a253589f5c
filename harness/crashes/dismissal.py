"""Moves dismissed crashes out of the store, to a folder from which they can be imported again."""

from __future__ import annotations

import datetime
import itertools
import pathlib
from collections.abc import Iterable, Mapping

from fuzzfarm.harness.crashes import store, store_lock
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.folder import read
from fuzzfarm.harness.crashes.rulings import NONE, Rulings
from fuzzfarm.harness.support.home import Home

FOLDER = "dismissed"


def apply(home: Home, stored: Iterable[Crash], decided: Mapping[str, Rulings]) -> list[str]:
    """Remove the crashes that the decisions about their targets dismiss, and return their IDs."""
    dismissed = []
    for crash in stored:
        if any(item.covers(crash) for item in decided.get(crash.target, NONE).dismissed):
            set_aside(home, crash.id)
            dismissed.append(crash.id)
    return dismissed


def times_s(home: Home, decided: Iterable[Rulings]) -> dict[str, float]:
    """Return the Unix time up to which the occurrences of each crash ID are dismissed."""
    times = [
        (datetime.datetime.fromisoformat(item.time).timestamp(), item.crash)
        for rulings in decided
        for item in rulings.dismissed
    ]
    for crash in map(read, (home.root / FOLDER).glob("*/crash-*")):
        if isinstance(crash, Crash):
            times += ((crash.last_s, name) for name in (crash.id, *crash.aliases))
    return {name: time_s for time_s, name in sorted(times)}


def set_aside(home: Home, crash: str) -> pathlib.Path:
    """Move the folder of a crash away, and return its new path."""
    folder = store.place(home, crash)
    # `triage import` reads all of `set-aside/` after a repair, which must not bring these back.
    parents = (home.root / FOLDER / str(number) for number in itertools.count(1))
    with store_lock.writing(home):
        destination = next(parent / crash for parent in parents if not (parent / crash).exists())
        destination.parent.mkdir(parents=True, exist_ok=True)
        if folder.exists():  # another command may have been faster
            folder.rename(destination)
    return destination
