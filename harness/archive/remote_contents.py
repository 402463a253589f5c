"""Holdings of a place: its packs with their indexes, and what it remembers to have had.

`<sha256>.pack` is a pack. `<sha256>.index` repeats its beginning, for who wants to know what is in
it. `<sha256>.tally` says how many inputs the place had after a push: the latest one counts. All of
them are written once, under the hash of their content, and never changed; so writers need no lock.
What is to go is removed only after what replaces it was written.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import hashlib
import json
import secrets
import time
from collections.abc import Iterable, Mapping
from typing import Final

from fuzzfarm.harness.archive.errors import GoneError
from fuzzfarm.harness.archive.pack import (
    ELSEWHERE,
    MOST_BYTES,
    DamagedError,
    Index,
    Key,
    index_end,
    read_index,
)
from fuzzfarm.harness.archive.remote import Place

PACK: Final = ".pack"
INDEX: Final = ".index"
TALLY: Final = ".tally"
TALLY_BYTES: Final = 1 << 20
"""A larger tally is none."""
Counts = Mapping[Key, int]
"""Number of inputs by corpus."""


@dataclasses.dataclass(frozen=True, slots=True)
class Tally:
    """Number of inputs that a place had at `time_s`, in Unix seconds."""

    time_s: float
    inputs: Counts


class Holdings:
    """A place as of the last `look`. Each object is read once, however often that is."""

    def __init__(self, place: Place) -> None:
        self.place = place
        self.packs: dict[str, int] = {}
        """Packs that are there, by the hash that names them, with their sizes in bytes."""
        self.indexes: dict[str, Index] = {}
        """Indexes by the hash that names the pack; those that were read so far."""
        self.problems: dict[str, str] = {}
        """Packs that cannot be read, each with the reason."""
        self.tallies: dict[str, Tally] = {}
        self._objects: Mapping[str, int] = {}

    def look(self) -> None:
        """List the place."""
        self._objects = self.place.sizes()
        self.packs = {
            name.removesuffix(PACK): size
            for name, size in self._objects.items()
            if name.endswith(PACK)
        }
        self.tallies = {name: self.tallies[name] for name in self.tallies if name in self._objects}

    @property
    def tally(self) -> Tally | None:
        """Memory of the place; None when it remembers nothing. The latest one counts, as each
        writer removes those before its own."""
        for name, size in self._objects.items():
            if name.endswith(TALLY) and name not in self.tallies and size <= TALLY_BYTES:
                try:
                    self.tallies[name] = _tally(self.place.read(name))
                except (GoneError, ValueError, TypeError, KeyError, RecursionError):
                    continue  # another one replaced it, or will
        return max(self.tallies.values(), key=lambda tally: tally.time_s, default=None)

    def read_indexes(self) -> None:
        """Learn what is in each pack; one that is gone meanwhile is forgotten."""
        for name in [*self.packs]:
            if name not in self.indexes and name not in self.problems:
                try:
                    self.index(name)
                except DamagedError as error:
                    self.problems[name] = str(error)
                except GoneError:
                    del self.packs[name]

    def index(self, name: str) -> Index:
        """Index of a pack; DamagedError or GoneError when it cannot be read."""
        if name not in self.indexes:
            self.indexes[name] = self._index(name)
        return self.indexes[name]

    def _index(self, name: str) -> Index:
        own = f"{name}{INDEX}"
        if own in self._objects:
            with contextlib.suppress(DamagedError, GoneError):  # the pack itself has it as well
                return read_index(self.place.read(own))
        return read_index(self.read(name))

    def read(self, name: str) -> bytes:
        """A pack; DamagedError when it is too large to be one, GoneError when it is gone."""
        if self.packs[name] > MOST_BYTES:
            raise DamagedError("it is too large for a pack")
        return self.place.read(f"{name}{PACK}")

    def add(self, pack: bytes, index: Index) -> str:
        """Write a new pack; returns its name."""
        name = hashlib.sha256(pack).hexdigest()
        self.place.write(f"{name}{PACK}", pack)
        self.place.write(f"{name}{INDEX}", pack[: index_end(pack)])
        self.packs[name], self.indexes[name] = len(pack), index
        return name

    def settle(self, gone: Iterable[str]) -> None:
        """Remove packs that others replace, and renew the tally if it says anything else."""
        names = set(gone)
        there = {name: index for name, index in self.indexes.items() if name in self.packs}
        now = count(index for name, index in there.items() if name not in names)
        before = self.tally
        old: list[str] = []
        if before is None or before.inputs != now:
            old = [name for name in self._objects if name.endswith(TALLY)]
            # Clocks of machines differ: the new one must be the latest whatever they say.
            time_s = max(time.time(), before.time_s + 1 if before else 0.0)
            text = _text(Tally(time_s, now))
            self.place.write(f"{hashlib.sha256(text).hexdigest()}{TALLY}", text)
        # Only now: who looks in between finds more than was promised, never less.
        unused = [
            name
            for name in self._objects
            if name.endswith(INDEX) and name.removesuffix(INDEX) not in self.packs
        ]
        packs = [f"{name}{end}" for name in names for end in (PACK, INDEX)]
        self.place.remove([*packs, *old, *unused])
        for name in names:
            self.packs.pop(name, None)


def told(place: Place, problems: Mapping[str, object]) -> tuple[str, ...]:
    """Packs that cannot be read, each in one line."""
    return tuple(f"{place.label}: pack {name[:12]}: {why}" for name, why in problems.items())


def count(indexes: Iterable[Index]) -> dict[Key, int]:
    """Number of inputs that these packs have together."""
    names: dict[Key, set[str]] = collections.defaultdict(set)
    for index in indexes:
        for key, part in index.items():
            names[key].update(
                name for name, size in zip(part.names, part.sizes, strict=True) if size != ELSEWHERE
            )
    return {key: len(found) for key, found in names.items() if found}


def _text(tally: Tally) -> bytes:
    inputs = [[key.target, key.check, number] for key, number in sorted(tally.inputs.items())]
    # Like a pack, it is an object of its own, whoever writes the same.
    record = {"made": secrets.token_hex(8), "time_s": tally.time_s, "inputs": inputs}
    return json.dumps(record).encode("ascii")


def _tally(text: bytes) -> Tally:
    """The inverse; ValueError, TypeError or KeyError for anything else."""
    record = json.loads(text)
    inputs = {Key(str(target), str(check)): int(n) for target, check, n in record["inputs"]}
    return Tally(float(record["time_s"]), inputs)
