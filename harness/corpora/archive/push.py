"""Uploads the corpora of a state directory to a remote, for other machines and later runs."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from fuzzfarm.harness.archive import imported_packs, local_corpus
from fuzzfarm.harness.archive.errors import GoneError
from fuzzfarm.harness.archive.pack import (
    ELSEWHERE,
    WEIGHT,
    DamagedError,
    Index,
    Item,
    Key,
    items_of,
    packed,
)
from fuzzfarm.harness.archive.remote import Remote
from fuzzfarm.harness.archive.remote_contents import Holdings, describe_problems
from fuzzfarm.harness.home import Home
from fuzzfarm.targets.support.secrets.publishing import published

ROUNDS: Final = 20
"""The maximum number of times that a remote is listed while other writers keep changing it."""
SMALL_BYTES: Final = 2 << 20
"""The size below which a pack is merged with other small packs."""
MOST_SMALL: Final = 4
"""The number of small packs above which they are merged, because each pack costs a request."""
Input = tuple[Key, str]
"""An input, identified by its corpus and its name."""
Verdicts = dict[Key, dict[str, dict[str, str]]]
"""Verdict characters by corpus, input and corpus index."""


@dataclasses.dataclass(frozen=True, slots=True)
class Pushed:
    """The result of a push.

    `there` counts the inputs in the remote afterwards, `sent` the new ones, `removed` the pruned
    ones, and `left_out` the local ones that are damaged or too large.
    """

    there: int
    sent: int
    removed: int
    left_out: int
    problems: tuple[str, ...]
    withheld: int = 0
    """The number of local inputs that were not uploaded because they contain a secret."""


class Push:
    """One push from the state directory `home` to the remote `place`.

    With `prune`, it also removes the inputs that were pulled from or pushed to the remote and then
    removed locally.
    """

    def __init__(self, home: Home, place: Remote, *, prune: bool) -> None:
        self._home = home
        self._held = Holdings(place)
        self._prune = prune
        self._sent: set[Input] = set()
        self._left_out: set[Input] = set()
        self._withheld: set[Input] = set()

    def run(self) -> Pushed:
        """Push, and repeat until no other writer has changed the remote in the meantime.

        A concurrent writer may have removed a pack that this push relied on.
        """
        held, before, seen = self._held, set[Input](), None
        for _ in range(ROUNDS):
            held.look()
            if seen == held.packs.keys():
                break
            held.read_indexes()
            if seen is None:
                before = _all(held.indexes.values())
            self._round()
            seen = set(held.packs)
        now = _all(held.indexes[name] for name in held.packs if name in held.indexes)
        return Pushed(
            there=len(now),
            sent=len(self._sent - before),
            removed=len(before - now),
            left_out=len(self._left_out),
            problems=describe_problems(held.place, held.problems),
            withheld=len(self._withheld),
        )

    def _round(self) -> None:
        held = self._held
        stale = self._stale()
        relied = {
            name: index
            for name, index in held.indexes.items()
            if name in held.packs and name not in stale
        }
        verdicts = joined(relied.values())
        new = [held.add(pack, index) for pack, index in packed(self._missing(relied, verdicts))]
        imported_packs.note(self._home, new)
        small = [name for name in relied if held.packs[name] < SMALL_BYTES]
        if len(small) > MOST_SMALL:
            stale |= self._merge(small, verdicts)
        held.settle(stale)

    def _stale(self) -> set[str]:
        """Return the packs that this push replaces.

        These are damaged packs whose readable part was imported and, when pruning, packs with
        inputs that were removed locally.
        """
        known = imported_packs.read(self._home)
        stale = {name for name in self._held.packs if known.get(name) is False}
        if self._prune:
            here = {
                key: local_corpus.files(self._home, key).keys()
                for key in local_corpus.keys(self._home)
            }
            stale |= {
                name
                for name, index in self._held.indexes.items()
                if known.get(name)
                and name in self._held.packs
                and any(not here.get(key, set()) >= set(part.names) for key, part in index.items())
            }
        return stale

    def _missing(self, relied: Mapping[str, Index], verdicts: Verdicts) -> Iterator[Item]:
        """Yield the inputs that none of these packs has, and verdicts that override the packs'."""
        present = _all(relied.values())
        for key in local_corpus.keys(self._home):
            indexes = local_corpus.read_indexes(self._home, key)
            known = verdicts.get(key, {})
            for name, file in local_corpus.files(self._home, key).items():
                letters, before = local_corpus.letters(indexes, name), known.get(name, {})
                new = {
                    index: letter
                    for index, letter in letters.items()
                    if WEIGHT[letter] > WEIGHT[before.get(index, ".")]
                }
                if (key, name) in present:
                    if new:
                        yield Item(key, name, None, int(file.time_s), new)
                    continue
                data = local_corpus.content(self._home, key, name)
                if data is None:
                    self._left_out.add((key, name))
                    continue
                if published(data) != data:
                    self._withheld.add((key, name))
                    continue
                self._sent.add((key, name))
                yield Item(key, name, data, int(file.time_s), letters)

    def _merge(self, names: list[str], verdicts: Verdicts) -> set[str]:
        """Rewrite these packs as a few new ones, and return the names of those that can be
        removed."""
        merged: set[str] = set()
        new = [
            self._held.add(pack, index)
            for pack, index in packed(self._contents(names, verdicts, merged.add))
        ]
        known = imported_packs.read(self._home)
        if all(known.get(name) for name in merged):
            imported_packs.note(self._home, new)
        return merged

    def _contents(
        self, names: list[str], verdicts: Verdicts, done: Callable[[str], None]
    ) -> Iterator[Item]:
        """Yield each input of these packs once, and call `done` for each pack that was fully
        read."""
        given: set[Input] = set()
        verdicts_only: dict[Input, int] = {}
        for pack in names:
            try:
                for item in items_of(self._held.read(pack), self._held.indexes[pack]):
                    identity = (item.key, item.name)
                    if item.data is None:
                        verdicts_only[identity] = item.time_s
                    elif identity not in given:
                        given.add(identity)
                        letters = verdicts[item.key][item.name]
                        yield dataclasses.replace(item, verdicts=letters)
                done(pack)
            except (DamagedError, GoneError):
                # `pull` reports a damaged pack, and a missing one was merged by another writer.
                continue
        for (key, name), time_s in verdicts_only.items():
            if (key, name) not in given:
                yield Item(key, name, None, time_s, verdicts[key][name])


def joined(indexes: Iterable[Index]) -> Verdicts:
    """Return the verdicts of several packs on each input, merged by precedence."""
    found: Verdicts = {}
    for index in indexes:
        for key, part in index.items():
            corpus = found.setdefault(key, {})
            for name in part.names:
                corpus.setdefault(name, {})
            for corpus_index, letters in part.verdicts.items():
                for name, letter in zip(part.names, letters, strict=True):
                    if WEIGHT[letter] > WEIGHT[corpus[name].get(corpus_index, ".")]:
                        corpus[name][corpus_index] = letter
    return found


def contents(index: Index) -> Iterator[Input]:
    """Yield the inputs whose content is in the pack with this index."""
    for key, part in index.items():
        for name, size in zip(part.names, part.sizes, strict=True):
            if size != ELSEWHERE:
                yield key, name


def _all(indexes: Iterable[Index]) -> set[Input]:
    return {item for index in indexes for item in contents(index)}
