"""Uploads the corpora of a state directory to a remote, for other machines and later runs."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from fuzzfarm.harness.corpora.archive import (
    histories,
    imported_packs,
    local_corpus,
    measurements,
    tombstones,
)
from fuzzfarm.harness.corpora.archive.errors import GoneError
from fuzzfarm.harness.corpora.archive.pack import (
    ELSEWHERE,
    WEIGHT,
    DamagedError,
    Index,
    Key,
    PackedInput,
    items_of,
    packed,
)
from fuzzfarm.harness.corpora.archive.remote import Remote
from fuzzfarm.harness.corpora.archive.remote_contents import RemoteContents, describe_problems
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.corpus_index import PROTECTING
from fuzzfarm.targets.support.errors import FarmError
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

    It removes the inputs that were pulled from or pushed to the remote, and then found redundant.
    With `prune`, it also removes those that are missing locally for any other reason.
    """

    def __init__(self, home: Home, place: Remote, *, prune: bool) -> None:
        self._home = home
        self._held = RemoteContents(place)
        self._prune = prune
        self._sent: set[Input] = set()
        self._left_out: set[Input] = set()
        self._withheld: set[Input] = set()

    def run(self) -> Pushed:
        """Push, and repeat until no other writer has changed the remote in the meantime.

        A concurrent writer may have removed a pack that this push relied on.
        """
        held = self._held
        set_aside = self._set_damaged_packs_aside()
        before = set[Input]()
        seen = None
        for _ in range(ROUNDS):
            held.look()
            if seen == held.packs.keys():
                break
            held.read_indexes()
            if seen is None:
                before = _all(held.indexes.values())
            self._round()
            seen = set(held.packs)
        histories.push(self._home, held.place, held.objects)
        measurements.push(self._home, held.place, held.objects)
        now = _all(held.indexes[name] for name in held.packs if name in held.indexes)
        unchanged = {name: f"{why}; it was left unchanged" for name, why in held.problems.items()}
        return Pushed(
            there=len(now),
            sent=len(self._sent - before),
            removed=len(before - now),
            left_out=len(self._left_out),
            problems=describe_problems(held.place, {**unchanged, **set_aside}),
            withheld=len(self._withheld),
        )

    def _set_damaged_packs_aside(self) -> dict[str, str]:
        """Return a message for each of these packs. Their readable inputs are uploaded again."""
        suspects = {name for name, whole in imported_packs.read(self._home).items() if not whole}
        if not suspects:
            return {}
        self._held.look()
        messages = {}
        for name in sorted(suspects & self._held.packs.keys()):
            if new_name := self._held.set_aside_if_damaged(name):
                messages[name] = f"it is still damaged, and was renamed to {new_name}"
        return messages

    def _round(self) -> None:
        held = self._held
        known = imported_packs.read(self._home)
        relied = {name: index for name, index in held.indexes.items() if name in held.packs}
        verdicts = joined(relied.values())
        new = [held.add(pack, index) for pack, index in packed(self._missing(relied, verdicts))]
        imported_packs.note(self._home, new)
        imported = {name: index for name, index in relied.items() if known.get(name)}
        others = joined(index for name, index in relied.items() if name not in imported)
        dropped = self._dropped(_all(imported.values()), others)
        for (key, name), letters in dropped.items():
            verdicts[key][name] = letters
        rewritten = {name for name, index in imported.items() if _named(index) & dropped.keys()}
        small = {name for name in relied if held.packs[name] < SMALL_BYTES}
        if len(small) > MOST_SMALL:
            rewritten |= small
        replaced = set[str]()
        if rewritten:
            staying = _all(held.indexes[name] for name in (*relied, *new)) - dropped.keys()
            replaced = self._rewrite(sorted(rewritten), verdicts, staying)
        held.settle(replaced)

    def _dropped(self, imported: set[Input], others: Verdicts) -> dict[Input, dict[str, str]]:
        """Return the imported inputs that leave the remote, with their local verdicts.

        `others` are the verdicts that other machines have pushed since, and which may need them.
        """
        keys = {key for key, _ in imported}
        files = {key: local_corpus.files(self._home, key) for key in keys}
        indexes = {key: local_corpus.read_indexes(self._home, key) for key in keys}
        dropped = {}
        for key, name in imported:
            theirs = others.get(key, {}).get(name, {}).values()
            if name in files[key] or any(letter in PROTECTING for letter in theirs):
                continue
            letters = local_corpus.letters(indexes[key], name)
            if self._prune or tombstones.is_redundant(letters):
                dropped[key, name] = letters
        return dropped

    def _missing(self, relied: Mapping[str, Index], verdicts: Verdicts) -> Iterator[PackedInput]:
        """Yield the inputs that none of these packs has, and verdicts that override the packs'."""
        present = _all(relied.values())
        removed_s = tombstones.times(relied.values())
        for key in local_corpus.keys(self._home):
            indexes = local_corpus.read_indexes(self._home, key)
            known = verdicts.get(key, {})
            for name, file in local_corpus.files(self._home, key).items():
                letters = local_corpus.letters(indexes, name)
                before = known.get(name, {})
                new = {
                    index: letter
                    for index, letter in letters.items()
                    if WEIGHT[letter] > WEIGHT[before.get(index, ".")]
                }
                if (key, name) in present:
                    if new:
                        yield PackedInput(key, name, None, int(file.time_s), new)
                    continue
                is_old_copy = int(file.time_s) <= removed_s.get((key, name), -1)
                if is_old_copy and tombstones.covers(before, letters):
                    continue
                data = local_corpus.content(self._home, key, name)
                if data is None:
                    self._left_out.add((key, name))
                    continue
                if published(data) != data:
                    self._withheld.add((key, name))
                    continue
                self._sent.add((key, name))
                yield PackedInput(key, name, data, int(file.time_s), letters)

    def _rewrite(self, names: list[str], verdicts: Verdicts, staying: set[Input]) -> set[str]:
        """Rewrite these packs as a few new ones, and return those that can now be removed."""
        merged: set[str] = set()
        items = self._contents(names, verdicts, staying, merged.add)
        new = [self._held.add(pack, index) for pack, index in packed(items)]
        known = imported_packs.read(self._home)
        if all(known.get(name) for name in merged):
            imported_packs.note(self._home, new)
        return merged

    def _contents(
        self, names: list[str], verdicts: Verdicts, staying: set[Input], done: Callable[[str], None]
    ) -> Iterator[PackedInput]:
        """Yield each input of these packs once, as a tombstone if it is not among `staying`.

        Call `done` for each pack that was fully read.
        """
        given: set[Input] = set()
        without_content = tombstones.times(self._held.indexes[pack] for pack in names)
        for pack in names:
            try:
                for item in items_of(self._held.read(pack), self._held.indexes[pack]):
                    identity = (item.key, item.name)
                    if item.data is None or identity in given:
                        continue
                    if identity in staying:
                        given.add(identity)
                        yield dataclasses.replace(item, verdicts=verdicts[item.key][item.name])
                    else:
                        without_content[identity] = int(time.time())
                done(pack)
            except (DamagedError, GoneError):
                # `pull` reports a damaged pack, and a missing one was merged by another writer.
                continue
        removed: list[PackedInput] = []
        for (key, name), time_s in without_content.items():
            item = PackedInput(key, name, None, time_s, verdicts[key][name])
            if (key, name) not in staying:
                removed.append(item)
            elif (key, name) not in given:
                yield item
        yield from tombstones.recent(it for it in removed if tombstones.is_redundant(it.verdicts))


def require_local_inputs(home: Home) -> None:
    """Raise FarmError if a state directory has lost the folders that it has pulled or pushed.

    An empty folder shows that its inputs were deleted on purpose, as those of a private crash are.
    """
    if imported_packs.read(home) and not local_corpus.keys(home):
        raise FarmError(
            f"{home.root} has no inputs left, so --prune would empty the remote: restore them with "
            "`fuzz corpus pull`, or delete the remote yourself"
        )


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


def _named(index: Index) -> set[Input]:
    return {(key, name) for key, part in index.items() for name in part.names}
