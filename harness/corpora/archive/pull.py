"""Restores a corpus from remotes, and reports whether it is complete."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.corpora.archive import histories, imported_packs, measurements
from fuzzfarm.harness.corpora.archive.errors import GoneError, UnreachableError
from fuzzfarm.harness.corpora.archive.local_corpus import CorpusImporter
from fuzzfarm.harness.corpora.archive.pack import (
    DamagedError,
    Key,
    LaterError,
    items_of,
    read_index,
)
from fuzzfarm.harness.corpora.archive.push import contents
from fuzzfarm.harness.corpora.archive.remote import Remote
from fuzzfarm.harness.corpora.archive.remote_contents import (
    InputCount,
    RemoteContents,
    describe_problems,
)
from fuzzfarm.harness.support.home import Home

TRIES: Final = 10
"""The maximum number of times that a remote is listed while another writer merges its packs."""


@dataclasses.dataclass(frozen=True, slots=True)
class Pulled:
    """The result of a pull from one remote, as numbers of inputs.

    `expected` counts the inputs that the remote contains or has recorded, and `restored` counts
    those that were received. The others are `lost` if they are in an unreadable pack, and `shrunk`
    if they are in no pack.
    """

    place: str
    found: bool = False
    """Whether the remote had a corpus. One that has only ever had histories counts."""
    expected: int = 0
    restored: int = 0
    new: int = 0
    lost: int = 0
    shrunk: int = 0
    problems: tuple[str, ...] = ()

    @property
    def whole(self) -> bool:
        """Whether the remote had a corpus and all of it was restored."""
        return self.found and not (self.lost or self.shrunk or self.problems)


def pull(home: Home, remotes: Sequence[Remote], report: Callable[[Pulled], None]) -> Pulled:
    """Pull from each remote until one has a complete corpus, and call `report` with each result.

    If no remote is complete, return the best result, with the new inputs of all remotes added up.
    """
    tried: list[Pulled] = []
    for place in remotes:
        result = _Pull(home, place).run()
        report(result)
        if result.whole:
            return result
        tried.append(result)
    best = max(tried, key=lambda result: (result.found, result.restored))
    return dataclasses.replace(best, new=sum(result.new for result in tried))


class _Pull:
    """One pull from one remote."""

    def __init__(self, home: Home, place: Remote) -> None:
        self._home = home
        self._held = RemoteContents(place)
        self._intake = CorpusImporter(home)
        self._known = imported_packs.read(home)
        self._restored: set[tuple[Key, str]] = set()
        self._named: set[tuple[Key, str]] = set()
        self._done: set[str] = set()
        self._tally: InputCount | None = None
        self._problems: dict[str, DamagedError] = {}

    def run(self) -> Pulled:
        """Import the remote's packs. If the remote becomes unreachable, keep what has arrived."""
        broken: tuple[str, ...] = ()
        try:
            self._take_until_quiet()
            histories.pull(self._home, self._held.place, self._held.objects)
            measurements.pull(self._home, self._held.place, self._held.objects)
        except UnreachableError as error:
            broken = (str(error),)
        self._intake.close()
        self._note()
        shrunk = self._shrunk()
        has_had_inputs = bool(self._tally and self._tally.inputs)
        is_emptied = has_had_inputs and not (self._named or shrunk)
        return Pulled(
            self._held.place.label,
            found=bool(self._held.packs or self._tally) and not is_emptied,
            expected=len(self._named) + shrunk,
            restored=len(self._restored),
            new=self._intake.new,
            lost=len(self._named - self._restored),
            shrunk=shrunk,
            problems=(*describe_problems(self._held.place, self._problems), *broken),
        )

    def _take_until_quiet(self) -> None:
        """Import the packs, and repeat while a writer may have replaced some since the listing."""
        before = None
        for _ in range(TRIES):
            self._held.look()
            self._tally = self._held.tally
            self._take_all()
            now = (set(self._held.packs), self._tally)
            if self._done >= now[0] and (not self._shrunk() or now == before):
                break
            before = now
        if not self._done.issuperset(self._held.packs):
            raise UnreachableError(
                f"{self._held.place.label}: other machines keep replacing its packs: pull again"
            )

    def _shrunk(self) -> int:
        """Return how many fewer inputs the packs list than the remote's tally records."""
        remembered = self._tally.inputs if self._tally else {}
        named = collections.Counter(key for key, _ in self._named)
        return sum(max(number - named[key], 0) for key, number in remembered.items())

    def _take_all(self) -> None:
        """Import each remaining pack. A damaged one is read twice, in case the transfer failed."""
        for name in [name for name in self._held.packs if name not in self._done]:
            for _ in range(2):
                try:
                    self._take(name)
                    self._problems.pop(name, None)
                    break
                except DamagedError as error:
                    self._problems[name] = error
                except GoneError:
                    break  # its inputs are in a new pack, which the next listing finds
            else:
                self._done.add(name)

    def _take(self, name: str) -> None:
        if self._known.get(name):
            index = self._held.index(name)
            if all(self._intake.has(key, inner) for key, inner in contents(index)):
                self._named.update(contents(index))
                self._restored.update(contents(index))
                self._done.add(name)
                return
        pack = self._held.read(name)
        index = read_index(pack)
        self._named.update(contents(index))
        for item in items_of(pack, index):
            self._intake.take(item)
            if item.data is not None:
                self._restored.add((item.key, item.name))
        self._done.add(name)

    def _note(self) -> None:
        """Record the imported packs. Packs of a newer format are left for a newer fuzzfarm."""
        damaged = {
            name for name, error in self._problems.items() if not isinstance(error, LaterError)
        }
        new = {name for name in self._done if not self._known.get(name)}
        imported_packs.note(self._home, sorted(new - self._problems.keys()))
        imported_packs.note(self._home, sorted(damaged), whole=False)
