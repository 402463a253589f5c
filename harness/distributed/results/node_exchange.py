"""The node's side of the exchange: stores what others found, and reports what is new here."""

from __future__ import annotations

import contextlib
import math
import os
import pathlib
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.harness.corpora.archive import local_corpus, pack
from fuzzfarm.harness.corpora.archive.pack import CLAIMED_LETTER, UNKNOWN, Key, PackedInput
from fuzzfarm.harness.crashes import folder as crash_folder
from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash, Trial
from fuzzfarm.harness.distributed.results import parcel, paths
from fuzzfarm.harness.distributed.results.parcel import CrashNews, Parcel
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.corpus_index import CLAIMED, IDLE, SHARED, CorpusIndex

REPORT_BYTES: Final = 8 << 20
"""The size of inputs, and separately of crashes, at which a report is full."""
LAST_QUOTAS: Final = 4
"""The number of slices' quotas of inputs that the last report may have."""


class NodeExchange:
    """The findings of a node's state directory. `project` is the node's copy of the project."""

    def __init__(self, home: Home, project: pathlib.Path | None = None) -> None:
        self._home = home
        self._folders = paths.folders_of(home, project)
        self._quota = parcel.MAX_INPUTS
        self._corpora: dict[Key, _Corpus] = {}
        self._stamps: dict[str, tuple[int, int]] = {}
        """The inode and time of each `crash.json` when it was last examined."""
        self._examples: dict[str, set[tuple[str, ...]]] = {}
        """The examples of each crash that the coordinator has."""
        self._trials: dict[str, set[Trial]] = {}
        """The reproduction attempts of each crash that the coordinator has."""
        self._runs: dict[str, list[Any]] = {}
        self._blocked: set[pathlib.Path] = set()

    def take(self, findings: bytes) -> None:
        """Store the findings of an order, where the node's supervisor picks them up."""
        received = parcel.unwrap(findings)
        self._quota = received.quota or self._quota
        for news in received.crashes:
            crash = crash_folder.parse(news.id, news.files)
            if isinstance(crash, Crash):
                self._examples.setdefault(crash.id, set()).add(_identity(crash))
                self._trials.setdefault(crash.id, set()).update(crash.trials.values())
                store.join(self._home, crash)
        if received.pack:
            items: dict[Key, list[PackedInput]] = {}
            for item in pack.items_of(received.pack, pack.read_index(received.pack)):
                items.setdefault(item.key, []).append(item)
            for key, some in items.items():
                self._corpus(key).take(some)

    def give(self, *, is_last: bool = False) -> bytes:
        """Return what is new since the last call, newest inputs first. The rest follows later.

        The last report may be larger than the others.
        """
        corpora = [self._corpus(key) for key in local_corpus.keys(self._home)]
        for corpus in corpora:
            corpus.look()
        items: list[PackedInput] = []
        left = min(self._quota * (LAST_QUOTAS if is_last else 1), parcel.MAX_INPUTS // 2)
        left_bytes = REPORT_BYTES
        # The corpora with few new inputs come first, and leave their share to the others.
        for number, corpus in enumerate(sorted(corpora, key=lambda it: len(it.unsent))):
            items += corpus.answers(parcel.MAX_INPUTS // 2 // len(corpora))
            new = list(corpus.new(math.ceil(left / (len(corpora) - number)), left_bytes))
            left, left_bytes = left - len(new), left_bytes - sum(len(it.data or b"") for it in new)
            items += new
        folders, self._folders = self._folders, {}
        crashes, blocked = list(self._crashes()), list(self._blocked_inputs())
        return parcel.wrap(Parcel(pack.single(items), crashes, blocked, folders))

    def _corpus(self, key: Key) -> _Corpus:
        if key not in self._corpora:
            self._corpora[key] = _Corpus(self._home, key)
        return self._corpora[key]

    def _crashes(self) -> Iterator[CrashNews]:
        number = size_bytes = 0
        for path in sorted(self._home.crashes.glob("crash-*/crash.json")):
            if number >= parcel.MAX_CRASHES or size_bytes >= REPORT_BYTES:
                return
            with contextlib.suppress(FileNotFoundError):  # the supervisor has renamed the crash
                status = path.stat()
                stamp = (status.st_ino, status.st_mtime_ns)
                if self._stamps.get(path.parent.name) == stamp:
                    continue
                if isinstance(crash := crash_folder.read(path.parent), Crash):
                    self._stamps[path.parent.name] = stamp
                    if news := self._news(crash):
                        number += 1
                        size_bytes += sum(map(len, news.files.values()))
                        yield news

    def _news(self, crash: Crash) -> CrashNews | None:
        """Return what this node has added to a crash since it was last sent or received."""
        known = self._trials.setdefault(crash.id, set())
        trials = [trial for trial in crash.trials.values() if trial not in known]
        facts = parcel.facts_of(crash, trials)
        runs, examples = facts["runs"], self._examples.setdefault(crash.id, set())
        is_own = bool(runs) and _identity(crash) not in examples
        if not (trials or is_own) and runs == self._runs.get(crash.id, []):
            return None
        known.update(trials)
        examples.add(_identity(crash))
        self._runs[crash.id] = runs
        return CrashNews(crash.id, facts, parcel.files_of(crash) if is_own else {})

    def _blocked_inputs(self) -> Iterator[bytes]:
        size_bytes = 0
        for path in sorted(set(self._home.runs.glob("*/blocked/*")) - self._blocked):
            if len(self._blocked) >= parcel.MAX_BLOCKED or size_bytes >= REPORT_BYTES:
                return
            self._blocked.add(path)
            size_bytes += len(data := path.read_bytes())
            yield data


def _identity(crash: Crash) -> tuple[str, ...]:
    example, routes = crash.example, sorted(filter(None, (it.route for it in crash.witnesses)))
    return example.sha256, example.selection, example.reproduced, *routes


class _Corpus:
    """One corpus of a node, and what the coordinator knows about it."""

    def __init__(self, home: Home, key: Key) -> None:
        self._home, self._key = home, key
        self._folder = local_corpus.folder(home, key)
        self._claims = local_corpus.claims(home, key)
        self._indexes: dict[str, CorpusIndex] = {}
        self._known: set[str] = set()
        self._asked: dict[tuple[str, str], None] = {}
        """The inputs and corpus indexes for which the coordinator waits for a verdict."""
        self.unsent: list[str] = []
        """The inputs that were found here and are not sent yet, oldest first."""

    def take(self, items: list[PackedInput]) -> None:
        """Store inputs from the coordinator. A claim among their verdicts asks for a review."""
        self._claims.mkdir(parents=True, exist_ok=True)
        self._folder.mkdir(exist_ok=True)
        self._read_verdicts()
        verdicts: dict[str, dict[str, str]] = {}
        for item in items:
            self._known.add(item.name)
            if item.data is not None:
                local_corpus.keep(self._folder / item.name, item.data)
            for index, letter in item.verdicts.items():
                if letter == CLAIMED_LETTER:
                    self._asked[item.name, index] = None
                if letter != UNKNOWN and not self._verdict(index, item.name):
                    verdict = CLAIMED if letter == CLAIMED_LETTER else letter
                    verdicts.setdefault(index, {})[item.name] = verdict
        if self._asked:
            (self._claims / SHARED).touch()
        for index, new in verdicts.items():
            CorpusIndex(self._claims / index).write(new)

    def look(self) -> None:
        """Find the inputs and the verdicts that have appeared since the last call."""
        new = set(os.listdir(self._folder)) - self._known  # noqa: PTH208 - pathlib is slower
        recent = [name for name in self._read_verdicts() if name in new]
        # An input is written before its verdict, so one without any is sent in the next report.
        self._known.update(recent)
        self.unsent += recent

    def new(self, most: int, most_bytes: int) -> Iterator[PackedInput]:
        """Yield unsent inputs, newest first, except those that have turned out to be redundant."""
        while self.unsent and most > 0 and most_bytes > 0:
            name = self.unsent.pop()
            indexes = {index: it.verdicts for index, it in self._indexes.items()}
            verdicts = local_corpus.letters(indexes, name)
            data = local_corpus.content(self._home, self._key, name)
            if data is not None and set(verdicts.values()) != {IDLE}:
                most, most_bytes = most - 1, most_bytes - len(data)
                yield PackedInput(self._key, name, data, 0, verdicts)

    def answers(self, most: int) -> list[PackedInput]:
        """Return the verdicts that the coordinator asked for and that are available."""
        ready = [(name, index) for name, index in self._asked if self._verdict(index, name)]
        for question in ready[:most]:
            del self._asked[question]
        return [
            PackedInput(self._key, name, None, 0, {index: self._verdict(index, name)})
            for name, index in ready[:most]
        ]

    def _verdict(self, index: str, name: str) -> str:
        return self._indexes[index].verdicts.get(name, "") if index in self._indexes else ""

    def _read_verdicts(self) -> dict[str, None]:
        """Read the indexes, and return the inputs in them that the coordinator does not know."""
        with contextlib.suppress(FileNotFoundError):
            for path in self._claims.iterdir():
                if pack.is_index_name(path.name):
                    self._indexes.setdefault(path.name, CorpusIndex(path)).news()
        return dict.fromkeys(
            name
            for index in self._indexes.values()
            for name in index.verdicts
            if name not in self._known
        )
