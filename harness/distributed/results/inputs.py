"""Stores the inputs of all nodes in the user's corpus, and chooses the ones to send to each node.

An input that the user had before the run is never removed, and its verdicts never change.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import itertools
import math
import pathlib
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Final

from fuzzfarm.harness.corpora.archive import local_corpus, pack
from fuzzfarm.harness.corpora.archive.pack import (
    CLAIMED_LETTER,
    UNKNOWN,
    DamagedError,
    Key,
    PackedInput,
)
from fuzzfarm.harness.corpora.corpus_claims import Claims
from fuzzfarm.harness.distributed.results.parcel import MAX_INPUTS
from fuzzfarm.harness.distributed.results.reviews import ReviewTree
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED, SPENT

ORDER_INPUTS: Final = 500
"""The most inputs in one order."""
ORDER_BYTES: Final = 1 << 20
"""The size of inputs at which an order is full."""
UNREVIEWED: Final = 16
"""The most inputs of a corpus in one order that nobody has found to be needed."""
CACHE_BYTES: Final = 64 << 20
"""The size of the inputs that are kept in memory, because they go to many nodes."""
REDUNDANT: Final = "redundant"
"""The folder of a run that receives the inputs which a review found to add no coverage."""


@dataclasses.dataclass(slots=True)
class _Input:
    """An input in the user's corpus."""

    verdicts: Mapping[str, str]
    holders: tuple[int, ...] = ()
    """The nodes that have sent the input, or have received it for a review."""
    reviews: tuple[str, ...] = ()
    """The jobs whose review of the input has not ended."""
    is_listed: bool = False
    """Whether the input is in one of the lists that go to every node."""


@dataclasses.dataclass(slots=True)
class _Feed:
    """A growing list of inputs, which each node reads from its end."""

    names: list[str] = dataclasses.field(default_factory=list)
    _unread: dict[int, tuple[int, list[list[int]]]] = dataclasses.field(default_factory=dict)
    """For each node, the length of the list at its last visit, and the ranges left to read."""

    def newest(self, node: int) -> Iterator[str]:
        """Yield the inputs that were not yielded for this node before, newest first."""
        known, ranges = self._unread.get(node, (0, []))
        ranges += [[known, len(self.names)]] if known < len(self.names) else []
        self._unread[node] = len(self.names), ranges
        while ranges:
            ranges[-1][1] -= 1
            start, at = ranges[-1]
            if at == start:
                ranges.pop()
            yield self.names[at]


@dataclasses.dataclass(slots=True)
class _Corpus:
    """A corpus of the run."""

    key: Key
    folder: pathlib.Path
    max_size_bytes: int
    indexes: dict[str, str] = dataclasses.field(default_factory=dict)
    """The job that each possible corpus index belongs to."""
    inputs: dict[str, _Input] = dataclasses.field(default_factory=dict)
    needed: _Feed = dataclasses.field(default_factory=_Feed)
    unreviewed: _Feed = dataclasses.field(default_factory=_Feed)


class SharedCorpora:
    """The corpora of a run on the coordinator. Nodes are numbered in the order of joining."""

    def __init__(self, plan: Plan, clock: Callable[[], float]) -> None:
        self._home, self._clock = plan.home, clock
        self._redundant = plan.home.run(plan.options.run) / REDUNDANT
        self._intake = local_corpus.CorpusImporter(plan.home)
        self._corpora: dict[Key, _Corpus] = {}
        self._of_job: dict[str, _Corpus] = {}
        self._trees = {job.selected.name: ReviewTree() for job in plan.jobs}
        self._jobs: dict[int, frozenset[str]] = {}
        self._cache: collections.OrderedDict[str, bytes] = collections.OrderedDict()
        self._cached_bytes = 0
        self.published: list[tuple[str, str, int]] = []
        """The job, name and size of the inputs that have not been reported as kept yet."""
        for job in plan.jobs:
            self._add(job)

    def _add(self, job: Job) -> None:
        key, name = Key(job.selected.found.name, job.corpus), job.selected.name
        if key not in self._corpora:
            folder = local_corpus.folder(self._home, key)
            corpus = self._corpora[key] = _Corpus(key, folder, job.selected.check.max_size_bytes)
            indexes = local_corpus.read_indexes(self._home, key)
            for file in local_corpus.files(self._home, key):
                letters = local_corpus.letters(indexes, file)
                verdicts = {index: it for index, it in letters.items() if it != CLAIMED_LETTER}
                corpus.inputs[file] = _Input(verdicts, is_listed=True)
            corpus.needed.names = sorted(
                corpus.inputs, key=lambda file: NEEDED in corpus.inputs[file].verdicts.values()
            )
        self._of_job[name] = self._corpora[key]
        # The index of a job is named after its subject and after how the node gets coverage.
        claims = Claims(local_corpus.claims(self._home, key))
        engine = f"~{job.engine.name}" if job.engine is not job.usual_engine else ""
        for suffix in ("", "~native", "~traced", "~native~traced"):
            index = claims.path(job.selected.subject_name + engine + suffix).name
            self._corpora[key].indexes[index] = name

    def size(self, job: str) -> int:
        """Return the number of inputs in the user's corpus of a job."""
        return len(self._of_job[job].inputs)

    def under_review(self) -> int:
        """Return the number of inputs in the user's corpora that wait for a verdict."""
        known = (it for corpus in self._corpora.values() for it in corpus.inputs.values())
        return sum(not it.is_listed for it in known)

    def take(self, node: int, packed: bytes) -> list[str]:
        """Store the inputs in a node's pack, act on its verdicts, and return the problems."""
        problems: dict[str, None] = {}
        finds: dict[str, list[str]] = collections.defaultdict(list)
        try:
            index = pack.read_index(packed)
            if sum(len(part.names) for part in index.values()) > MAX_INPUTS:
                raise DamagedError(f"it has more than {MAX_INPUTS:,} inputs")
            sizes = (size for part in index.values() for size in part.sizes)
            if sum(sizes) > pack.PACK_BYTES + pack.INPUT_BYTES:
                raise DamagedError("its inputs are too large")
            for item in pack.items_of(packed, index):
                if reason := self._take_item(node, item, finds):
                    problems[f"an input for {item.key} was rejected: {reason}"] = None
        except DamagedError as error:
            problems[f"a corpus pack was rejected: {error}"] = None
        now_s = self._clock()
        for job, names in finds.items():
            tree = self._trees[job]
            is_direct = tree.admits(len(names), now_s)
            for name in names:
                if is_direct or not tree.submit(name, node, now_s):
                    self._publish(job, name)
        self._intake.close()
        return list(problems)

    def _take_item(self, node: int, item: PackedInput, finds: dict[str, list[str]]) -> str:
        """Take an input or a verdict, add it to its jobs' `finds`, and return any problem."""
        if (corpus := self._corpora.get(item.key)) is None:
            return "no job of this run has that corpus"
        verdicts = {
            index: letter
            for index, letter in item.verdicts.items()
            if index in corpus.indexes and letter != UNKNOWN
        }
        if (known := corpus.inputs.get(item.name)) is not None:
            known.holders += () if node in known.holders else (node,)
            for index, letter in verdicts.items():
                self._take_verdict(node, corpus.indexes[index], item.name, letter)
            return ""
        if item.data is None or self._intake.has(item.key, item.name):
            return ""
        if reason := local_corpus.objection(item.data, corpus.max_size_bytes):
            return reason
        local_corpus.keep(corpus.folder / item.name, item.data)
        self._remember(item.name, item.data)
        jobs = {corpus.indexes[index] for index, it in verdicts.items() if it == NEEDED}
        corpus.inputs[item.name] = _Input(verdicts, (node,), tuple(jobs))
        for job in jobs:
            finds[job].append(item.name)
        if not jobs:
            self._list(corpus, item.name, corpus.unreviewed)
        return ""

    def _take_verdict(self, node: int, job: str, name: str, letter: str) -> None:
        tree, corpus = self._trees[job], self._of_job[job]
        if letter == CLAIMED_LETTER or not tree.is_with(name, node):
            return
        if letter == NEEDED:
            if not tree.approve(name, self._clock()):
                self._publish(job, name)
            return
        tree.withdraw(name)
        known = corpus.inputs[name]
        known.reviews = tuple(other for other in known.reviews if other != job)
        if letter == SPENT:
            self._list(corpus, name, corpus.unreviewed)
        elif letter == IDLE and not (known.reviews or known.is_listed):
            # The verdict is only a node's claim, so the input stays available to the user.
            if not self._redundant.exists():
                self._redundant.mkdir(parents=True)
            with contextlib.suppress(FileNotFoundError):  # a local run has removed it
                (corpus.folder / name).rename(self._redundant / name)
            del corpus.inputs[name]

    def _publish(self, job: str, name: str) -> None:
        corpus = self._of_job[job]
        if not corpus.inputs[name].is_listed:
            self._list(corpus, name, corpus.needed)
            self.published.append((job, name, len(self._content(corpus.key, name) or b"")))

    def _list(self, corpus: _Corpus, name: str, feed: _Feed) -> None:
        """Queue an input for every node, and record its verdicts in the user's indexes."""
        known = corpus.inputs[name]
        if known.is_listed:
            return
        known.is_listed = True
        feed.names.append(name)
        trusted = (NEEDED, SPENT) if feed is corpus.needed else (SPENT,)
        letters = {at: it if it in trusted else CLAIMED_LETTER for at, it in known.verdicts.items()}
        known.verdicts = {index: it for index, it in letters.items() if it != CLAIMED_LETTER}
        self._intake.take(PackedInput(corpus.key, name, None, 0, letters))

    def assign(self, node: int, jobs: Collection[str]) -> None:
        """Record the jobs that a node runs from now on."""
        before, now = self._jobs.get(node, frozenset()), frozenset(jobs) & self._trees.keys()
        self._jobs[node] = frozenset(now)
        for job in now - before:
            self._trees[job].join(node)
        for job in before - now:
            for name in self._trees[job].leave(node, self._clock()):
                self._publish(job, name)

    def give(self, node: int) -> bytes:
        """Return a pack of the next inputs for a node's jobs, or no bytes if it has them all."""
        jobs = sorted(self._jobs[node])
        self._expire(jobs, self._clock())
        corpora = {self._of_job[job].key: self._of_job[job] for job in jobs}.values()
        queues = [self._listed(node, corpus, corpus.needed) for corpus in corpora]
        queues += [self._questions(node, job) for job in jobs]
        queues += [
            itertools.islice(self._listed(node, corpus, corpus.unreviewed), UNREVIEWED)
            for corpus in corpora
        ]
        items: dict[tuple[Key, str], PackedInput] = {}
        size_bytes, turns = 0, collections.deque(queues)
        while turns and len(items) < ORDER_INPUTS and size_bytes < ORDER_BYTES:
            if (item := next(queue := turns.popleft(), None)) is not None:
                turns.append(queue)
                size_bytes += len(item.data or b"")
                if twin := items.get((item.key, item.name)):  # two jobs share the input
                    item = dataclasses.replace(twin, verdicts={**twin.verdicts, **item.verdicts})
                items[item.key, item.name] = item
        return pack.single(list(items.values()))

    def _listed(self, node: int, corpus: _Corpus, feed: _Feed) -> Iterator[PackedInput]:
        for name in feed.newest(node):
            known = corpus.inputs[name]
            if node not in known.holders and (data := self._content(corpus.key, name)) is not None:
                yield PackedInput(corpus.key, name, data, 0, known.verdicts)

    def _questions(self, node: int, job: str) -> Iterator[PackedInput]:
        corpus = self._of_job[job]
        for name in self._trees[job].for_node(node):
            known = corpus.inputs[name]
            if known.is_listed or (data := self._content(corpus.key, name)) is None:
                continue
            indexes = [index for index in known.verdicts if corpus.indexes[index] == job]
            is_there = node in known.holders
            known.holders += () if is_there else (node,)
            question = dict.fromkeys(indexes, CLAIMED_LETTER)
            yield PackedInput(corpus.key, name, None if is_there else data, 0, question)

    def _expire(self, jobs: Collection[str], now_s: float) -> None:
        for job in jobs:
            for name in self._trees[job].overdue(now_s):
                self._list(self._of_job[job], name, self._of_job[job].unreviewed)
        self._intake.close()

    def close(self) -> None:
        """End all reviews. Their inputs stay in the corpus, and the next run measures them."""
        self._expire(self._trees, math.inf)

    def _content(self, key: Key, name: str) -> bytes | None:
        if name not in self._cache:
            data = local_corpus.content(self._home, key, name)
            if data is None or local_corpus.objection(data):
                return None
            self._remember(name, data)
        return self._cache[name]

    def _remember(self, name: str, data: bytes) -> None:
        overhead = 256
        while self._cache and self._cached_bytes + len(data) > CACHE_BYTES:
            self._cached_bytes -= len(self._cache.popitem(last=False)[1]) + overhead
        if name not in self._cache:
            self._cache[name] = data
            self._cached_bytes += len(data) + overhead
