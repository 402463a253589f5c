"""The contents of a remote: its packs, their indexes, and its recorded number of inputs.

`<sha256>.pack` is a pack. `<sha256>.index` is a copy of the pack's header and index, for readers
that only need the list of inputs. `<sha256>.tally` records how many inputs the remote had after a
push, and the latest tally applies. Every object is written once, under a content hash, and never
changed, so writers need no lock. An object is removed only after its replacement has been written.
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

from fuzzfarm.harness.corpora.archive.errors import GoneError
from fuzzfarm.harness.corpora.archive.listing import MOST_LISTINGS
from fuzzfarm.harness.corpora.archive.pack import (
    ELSEWHERE,
    MOST_BYTES,
    DamagedError,
    Index,
    Key,
    LaterError,
    index_end,
    items_of,
    read_index,
)
from fuzzfarm.harness.corpora.archive.remote import Remote

PACK: Final = ".pack"
INDEX: Final = ".index"
TALLY: Final = ".tally"
DAMAGED: Final = ".damaged"
TALLY_BYTES: Final = 1 << 20
"""The maximum size of a tally. Larger files are ignored."""
Counts = Mapping[Key, int]
"""The number of inputs in each corpus."""


@dataclasses.dataclass(frozen=True, slots=True)
class InputCount:
    """The number of inputs that a remote had at the Unix time `time_s`."""

    time_s: float
    inputs: Counts


class RemoteContents:
    """A view of a remote as of the last `look`. Indexes and tallies are read only once."""

    def __init__(self, place: Remote) -> None:
        self.place = place
        self.packs: dict[str, int] = {}
        """The size in bytes of each pack in the remote, by the pack's hash."""
        self.indexes: dict[str, Index] = {}
        """The indexes that have been read so far, by the pack's hash."""
        self.problems: dict[str, str] = {}
        """Packs that cannot be read, each with the reason."""
        self.tallies: dict[str, InputCount] = {}
        self.objects: Mapping[str, int] = {}

    def look(self) -> None:
        """List the objects in the remote."""
        self.objects = self.place.sizes()
        self.packs = {
            name.removesuffix(PACK): size
            for name, size in self.objects.items()
            if name.endswith(PACK)
        }
        self.tallies = {name: self.tallies[name] for name in self.tallies if name in self.objects}

    @property
    def tally(self) -> InputCount | None:
        """The remote's latest tally, or None if it has none. Each writer removes older tallies."""
        for name, size in self.objects.items():
            if name.endswith(TALLY) and name not in self.tallies and size <= TALLY_BYTES:
                try:
                    self.tallies[name] = _tally(self.place.read(name))
                except (GoneError, ValueError, TypeError, KeyError, RecursionError):
                    continue  # a newer tally has replaced it, or will
        return max(self.tallies.values(), key=lambda tally: tally.time_s, default=None)

    def read_indexes(self) -> None:
        """Read the index of each pack, and look for the replacement of any that has vanished."""
        self._read_listed_indexes()
        for _ in range(MOST_LISTINGS):
            if len(self.packs) == sum(name.endswith(PACK) for name in self.objects):
                break
            self.look()
            self._read_listed_indexes()

    def _read_listed_indexes(self) -> None:
        """Read the index of each pack, and forget the packs that have been removed meanwhile."""
        for name in [*self.packs]:
            if name not in self.indexes and name not in self.problems:
                try:
                    self.index(name)
                except DamagedError as error:
                    self.problems[name] = str(error)
                except GoneError:
                    del self.packs[name]

    def index(self, name: str) -> Index:
        """Return the index of a pack. Raise DamagedError or GoneError if it cannot be read."""
        if name not in self.indexes:
            self.indexes[name] = self._index(name)
        return self.indexes[name]

    def _index(self, name: str) -> Index:
        own = f"{name}{INDEX}"
        if own in self.objects:
            with contextlib.suppress(DamagedError, GoneError):  # the pack contains the index too
                return read_index(self.place.read(own))
        return read_index(self.read(name))

    def read(self, name: str) -> bytes:
        """Return a pack. Raise DamagedError if it is too large, and GoneError if it is missing."""
        if self.packs[name] > MOST_BYTES:
            raise DamagedError("it exceeds the maximum size of a pack")
        return self.place.read(f"{name}{PACK}")

    def set_aside_if_damaged(self, name: str) -> str:
        """Read a pack again, and rename it if it is damaged. Return its new name, or else ""."""
        with contextlib.suppress(GoneError):
            try:
                pack = self.read(name)
                for _ in items_of(pack, read_index(pack)):
                    pass
            except LaterError:
                return ""
            except DamagedError:
                new_name = f"{name}{PACK}.{secrets.token_hex(4)}{DAMAGED}"
                self.place.rename(f"{name}{PACK}", new_name)
                del self.packs[name]
                self.problems.pop(name, None)
                return new_name
        return ""

    def add(self, pack: bytes, index: Index) -> str:
        """Write a new pack and its index, and return the pack's name."""
        name = hashlib.sha256(pack).hexdigest()
        self.place.write(f"{name}{PACK}", pack)
        self.place.write(f"{name}{INDEX}", pack[: index_end(pack)])
        self.packs[name] = len(pack)
        self.indexes[name] = index
        return name

    def settle(self, gone: Iterable[str]) -> None:
        """Remove the replaced packs in `gone`, and write a new tally if the counts have changed."""
        names = set(gone)
        present = {name: index for name, index in self.indexes.items() if name in self.packs}
        now = count(index for name, index in present.items() if name not in names)
        before = self.tally
        if before is not None and not now:  # the zeros show that the remote has been emptied
            now = dict.fromkeys(before.inputs, 0)
        old: list[str] = []
        if before is None or before.inputs != now:
            old = [name for name in self.objects if name.endswith(TALLY)]
            # The new tally must be the latest one even if the machines' clocks differ.
            time_s = max(time.time(), before.time_s + 1 if before else 0.0)
            text = _text(InputCount(time_s, now))
            self.place.write(f"{hashlib.sha256(text).hexdigest()}{TALLY}", text)
        # Remove objects last, so that a concurrent reader never finds fewer inputs than the tally
        # records.
        unused = [
            name
            for name in self.objects
            if name.endswith(INDEX) and name.removesuffix(INDEX) not in self.packs
        ]
        packs = [f"{name}{end}" for name in names for end in (PACK, INDEX)]
        self.place.remove([*packs, *old, *unused])
        for name in names:
            self.packs.pop(name, None)


def describe_problems(place: Remote, problems: Mapping[str, object]) -> tuple[str, ...]:
    """Return a one-line message for each pack that cannot be read."""
    return tuple(f"{place.label}: pack {name[:12]}: {why}" for name, why in problems.items())


def count(indexes: Iterable[Index]) -> dict[Key, int]:
    """Return the number of distinct inputs in these packs, for each corpus."""
    names: dict[Key, set[str]] = collections.defaultdict(set)
    for index in indexes:
        for key, part in index.items():
            names[key].update(
                name for name, size in zip(part.names, part.sizes, strict=True) if size != ELSEWHERE
            )
    return {key: len(found) for key, found in names.items() if found}


def _text(tally: InputCount) -> bytes:
    inputs = [[key.target, key.check, number] for key, number in sorted(tally.inputs.items())]
    # As in a pack, the random field keeps equal tallies of different writers distinct.
    record = {"made": secrets.token_hex(8), "time_s": tally.time_s, "inputs": inputs}
    return json.dumps(record).encode("ascii")


def _tally(text: bytes) -> InputCount:
    """Parse a tally. Raise ValueError, TypeError or KeyError if it is malformed."""
    record = json.loads(text)
    inputs = {Key(str(target), str(check)): int(n) for target, check, n in record["inputs"]}
    return InputCount(float(record["time_s"]), inputs)
