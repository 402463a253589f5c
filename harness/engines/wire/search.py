"""The search for message sequences that reach new behaviour of a server."""

from __future__ import annotations

import collections
import dataclasses
import itertools
import random
import re
import time
from collections.abc import Callable, Collection, Sequence
from typing import Final, NamedTuple, TypeVar

from fuzzfarm.harness.engines.wire.feedback import WireFeedback
from fuzzfarm.harness.engines.wire.mutations import SequenceMutator
from fuzzfarm.harness.engines.wire.operands import Replacements
from fuzzfarm.targets.support.chunk_removal import starts_of, without_chunks
from fuzzfarm.targets.toolkit import mutator_errors
from fuzzfarm.targets.toolkit.generation import length_fields
from fuzzfarm.targets.toolkit.wire.dialogs import CLOSE, RECEIVE, SEND, Dialog, Message
from fuzzfarm.targets.toolkit.wire.player import Exchange

T = TypeVar("T")
MOST_TRIES: Final = 24
_LINE: Final = re.compile(rb"[^\n]*\n|[^\n]+")
_PIECE: Final = re.compile(rb"\r?\n| ?[^ \r\n]{1,32}|.", re.DOTALL)
_SHORT_BYTES: Final = 48
"""The size up to which a line is left whole."""
ALLOWED: Final = 1.0
"""The mean cost that inputs with a word may add, in ordinary executions."""
MOST_SUSPECTS: Final = 4096
_WORD: Final = re.compile(rb"[A-Za-z_]{3,32}")
_RIVALS: Final = 3
LEAST_TESTS: Final = 6
TESTS_PER_LOSS: Final = 20
"""The number of tests that must pass for each one in which closing at once loses replies."""
FAILURE_COST: Final = 1000.0
"""The cost of an input after which the server must be restarted, in ordinary executions."""
HELD_COST: Final = 20.0
SLOW_S: Final = 0.02
SLOW_FACTOR: Final = 10
"""A sequence is slow if each message takes this many times the usual time, and all `SLOW_S`."""
REVISITS: Final = 0.005
"""The share of the steps that try the comparisons of a kept sequence again."""
STRIKES: Final = 3
"""The number of times that a feature may fail to repeat before it counts as unstable."""
MOST_GROWTH_BYTES: Final = 2
"""The growth up to which a mutation is kept for running known edges more often.

Repeating a message or a word always does that, and would fill the corpus.
"""
Execute = Callable[[Dialog], Exchange | None]
"""A function that runs a sequence, and returns None if it failed."""


class WireExecution(NamedTuple):
    """The result of one execution. `cost` is counted in ordinary executions."""

    exchange: Exchange | None
    features: Collection[int]
    cost: float
    is_slow: bool = False


class WireSearch:
    """A pool of sequences, and the loop that mutates them.

    `keep` receives each sequence that the search adds to the pool.
    """

    def __init__(
        self,
        execute: Execute,
        feedback: WireFeedback,
        keep: Callable[[Dialog], None],
        rng: random.Random,
        words: Sequence[bytes],
    ) -> None:
        self._execute = execute
        self.feedback = feedback
        self._keep = keep
        self._random = rng.random
        self._mutator = SequenceMutator(rng, words)
        self._pool = SequencePool(rng)
        self._throttle = Throttle(rng)
        self._replacements = Replacements(rng, self._mutator.operands)
        self._strikes: collections.Counter[int] = collections.Counter()
        self._haste = Haste()
        self._is_hasty = False
        """Whether the runs of the current sequence close their connection without waiting."""
        self._usual_s = 0.0
        """An estimate of the median time for one message."""
        self.features = 0
        self.failed = False
        """Whether the sequence that was last passed to `take` failed."""

    def step(self) -> None:
        """Run one new sequence."""
        if self._replacements and self._random() < 0.5:
            features = self.features
            self.offer(self._replacements.take(), counts=True)
            if self.features == features:
                self._replacements.follow(self.feedback.comparisons)
            return
        entry = self._pool.choose()
        if not self._replacements and self._random() < REVISITS:
            # A replacement that led nowhere in one input may succeed in a similar one.
            self._replacements.forget()
            if self._run(entry.dialog).exchange is not None:
                self._replacements.learn(entry.dialog, self.feedback.comparisons())
        dialog = mutator_errors.or_parent(lambda: self._mutator.mutate(entry.dialog), entry.dialog)
        counts = _size(dialog) <= entry.size + MOST_GROWTH_BYTES
        entry.spent += self.offer(dialog, counts=counts)

    def learn(self, words: Sequence[bytes]) -> None:
        """Add words that mutations may insert."""
        self._mutator.words.add(words)

    def offer(self, dialog: Dialog, *, counts: bool = False) -> float:
        """Run a sequence, keep a short form of it if it is novel, and return its cost.

        With `counts`, running a known edge a new small number of times is novel too.
        """
        if not dialog or not self._throttle.admits(dialog):
            return 1.0
        # Some runs stay patient, in case the server drops only certain requests.
        self._is_hasty = self._haste.is_safe and self._random() < 0.95
        first = self._run(dialog)
        if not first.features or not self.feedback.novel(first.features, counts=counts):
            return first.cost
        confirmed = self._confirmed(dialog, first)
        if confirmed is None:
            return first.cost
        edges = self.feedback.novel(confirmed.features, counts=False)
        wanted = edges or self.feedback.novel(confirmed.features, counts=counts)
        if wanted:
            dialog = Trimmer(lambda it: wanted <= set(self._run(it).features)).trimmed(dialog)
            self._add(dialog, wanted)
            self._keep(dialog)
        return first.cost

    def take(self, stored: Dialog, *, is_seed: bool) -> bool:
        """Run a stored sequence, and return whether it reached new features.

        A seed is mutated even if it did not, because it shows a valid use of the protocol.
        """
        for message in stored:
            self._mutator.words.add_from(message.data)
        dialog = tuple(message for message in stored if message.direction != RECEIVE)
        self._is_hasty = False
        first = self._run(dialog)
        self.failed = first.exchange is None
        confirmed = self._confirmed(dialog, first) if first.features else None
        if confirmed is not None:
            self._add(dialog, confirmed.features)
        elif is_seed and first.exchange is not None and not first.exchange.is_held:
            self._add(dialog, ())
        return confirmed is not None

    def _run(self, dialog: Dialog) -> WireExecution:
        began_s = time.monotonic()
        exchange = self._execute(hastened(dialog) if self._is_hasty else dialog)
        took_s = time.monotonic() - began_s
        if exchange is None or exchange.is_void:
            self._throttle.charge(dialog, FAILURE_COST)
            return WireExecution(None, (), FAILURE_COST)
        if exchange.is_held:
            self._throttle.charge(dialog, HELD_COST)
            return WireExecution(exchange, (), HELD_COST, is_slow=True)
        steps = len(dialog) + 2
        each_s = took_s / steps
        usual_s = self._usual_s or min(each_s, SLOW_S)
        self._usual_s = usual_s * (1.02 if each_s > usual_s else 0.98)
        is_slow = took_s > SLOW_S and each_s > SLOW_FACTOR * usual_s
        cost = HELD_COST if is_slow else steps / 4
        return WireExecution(exchange, self.feedback.new_features(exchange), cost, is_slow)

    def _confirmed(self, dialog: Dialog, first: WireExecution) -> WireExecution | None:
        """Run a sequence again, and return the features that repeat, unless it is slow."""
        again = self._run(dialog)
        if again.exchange is None or again.exchange.is_held:
            return None
        if first.is_slow and again.is_slow:  # one slow run may be the fault of a busy machine
            self._throttle.charge(dialog, FAILURE_COST / 2)
            return None
        # The server's timers and threads cause edges that do not repeat.
        lost = set(first.features).difference(again.features)
        self._strikes.update(lost)
        unstable = [feature for feature in lost if self._strikes[feature] >= STRIKES]
        if unstable:
            self.feedback.accept((), unstable)
        stable = set(first.features) - lost
        return again._replace(features=stable) if stable else None

    def _add(self, dialog: Dialog, stable: Collection[int]) -> None:
        self._is_hasty = False
        trial = self._run(dialog)
        edges = self.feedback.edges
        if trial.exchange is not None:
            self._replacements.learn(dialog, self.feedback.comparisons())
            self._is_hasty = True
            if (hasty := self._run(dialog).exchange) is not None:
                self._haste.compare(trial.exchange, hasty)
        # New edges that were not confirmed stay unknown, so that another input can claim them.
        known = set(trial.features) - self.feedback.novel(trial.features, counts=False)
        self.feedback.accept([*known.union(stable)], ())
        self.features += len(known.union(stable))
        # A sequence that only repeats known edges more often is a poor start for mutations.
        is_new = self.feedback.edges > edges or not stable
        self._pool.add(PooledSequence(dialog, _size(dialog), 1.0 if is_new else 0.2))
        self._mutator.learn(dialog)
        for connection in trial.exchange.connections if trial.exchange else ():
            for reply in connection.received[:8]:
                self._mutator.words.add_from(reply)


def _size(dialog: Dialog) -> int:
    return sum([len(message.data) + 1 for message in dialog])


# Closing at once saves a round trip, and the wait for a reply that never comes.
class Haste:
    """The results of sending the same sequences in both ways."""

    def __init__(self) -> None:
        self._tests = self._losses = 0

    @property
    def is_safe(self) -> bool:
        """Whether the server is known to handle its pending input after a half-close."""
        return self._tests >= LEAST_TESTS + TESTS_PER_LOSS * self._losses

    def compare(self, patient: Exchange, hasty: Exchange) -> None:
        """Record whether the replies of the hasty exchange broke off."""
        whole, part = (
            b"".join(data for one in exchange.connections for data in one.received)
            for exchange in (patient, hasty)
        )
        if whole:
            self._tests += 1
            self._losses += len(part) < len(whole) and whole.startswith(part)


def hastened(dialog: Dialog) -> Dialog:
    """Return the sequence with a close right after its last message, which a replay repeats."""
    if not dialog or dialog[-1].direction != SEND:
        return dialog
    return (*dialog, Message(CLOSE, b"", dialog[-1].connection))


@dataclasses.dataclass(slots=True)
class PooledSequence:
    """A kept sequence. `spent` is the cost of its mutations so far, in ordinary executions."""

    dialog: Dialog
    size: int
    weight: float
    spent: float = 5.0


class SequencePool:
    """The kept sequences. Those whose mutations are slow or kill the server are chosen less."""

    def __init__(self, rng: random.Random) -> None:
        self._random = rng.random
        self._entries = [
            PooledSequence((), 0, 1.0)
        ]  # mutations of the empty sequence invent messages
        self._dialogs: set[Dialog] = set()

    def add(self, entry: PooledSequence) -> None:
        """Add an entry, whose share of the time is in proportion to its weight."""
        if entry.dialog not in self._dialogs:  # it may reach more in another state of the server
            self._dialogs.add(entry.dialog)
            self._entries.append(entry)

    def choose(self) -> PooledSequence:
        """Return the one of a few random entries that has had the least of its share."""
        entries = self._entries
        rivals = [entries[int(self._random() * len(entries))] for _ in range(_RIVALS)]
        return min(rivals, key=lambda entry: entry.spent / entry.weight)


@dataclasses.dataclass(slots=True)
class _Record:
    uses: int = 0
    incidents: int = 0
    cost: float = 0.0


class Throttle:
    """The words of costly inputs. The more a word has cost per use, the more rarely it is sent."""

    def __init__(self, rng: random.Random) -> None:
        self._random = rng.random
        self._records: dict[bytes, _Record] = {}

    def admits(self, dialog: Dialog) -> bool:
        """Return whether to run a sequence, and count the uses of its words if so."""
        known = self._records
        if not known:
            return True
        records = [known[word] for word in known.keys() & _words(dialog)]
        worst = max((one.cost / one.uses for one in records if one.incidents > 1), default=0.0)
        if worst * self._random() > ALLOWED:
            return False
        for record in records:
            record.uses += 1
        return True

    def charge(self, dialog: Dialog, cost: float) -> None:
        """Record that a sequence took as long as `cost` ordinary ones."""
        known, words = self._records, set(_words(dialog))
        # Only the likeliest culprits are charged, so that common words stay free.
        rates = {word: known[word].incidents / known[word].uses for word in known.keys() & words}
        highest = max(rates.values(), default=0.0)
        for word in words:
            is_likely = rates[word] >= highest / 2 if word in rates else len(known) < MOST_SUSPECTS
            if is_likely:
                record = known.setdefault(word, _Record(uses=1))
                record.incidents += 1
                record.cost += cost


def _words(dialog: Dialog) -> list[bytes]:
    return _WORD.findall(b"".join([message.data[:256] for message in dialog]).lower())


class Trimmer:
    """One attempt at shortening. `works` runs a sequence, and returns whether it is as good."""

    def __init__(self, works: Callable[[Dialog], bool]) -> None:
        self._works = works
        self._tries = MOST_TRIES

    def trimmed(self, dialog: Dialog) -> Dialog:
        """Return the sequence without the messages, lines and words that it does not need."""
        dialog = tuple(self._reduced(dialog, tuple))
        for index in reversed(range(len(dialog))):
            dialog = self._within(dialog, index, _LINE)
            if len(dialog[index].data) > _SHORT_BYTES:
                dialog = self._within(dialog, index, _PIECE)
        return dialog

    def _within(self, dialog: Dialog, index: int, pattern: re.Pattern[bytes]) -> Dialog:
        old = dialog[index]

        def build(pieces: Sequence[bytes]) -> Dialog:
            data = length_fields.repaired(old.data, b"".join(pieces))
            new = Message(old.direction, data, old.connection)
            return (*dialog[:index], new, *dialog[index + 1 :])

        return build(self._reduced(pattern.findall(old.data), build)) if self._tries else dialog

    def _reduced(self, parts: Sequence[T], build: Callable[[Sequence[T]], Dialog]) -> Sequence[T]:
        """Remove ever smaller runs of parts, from the end to the start."""
        kept, size = list(parts), len(parts) // 2
        while size:
            shorter = filter(None, without_chunks(kept, starts_of(kept, size)))
            for fewer in itertools.islice(shorter, self._tries):
                self._tries -= 1
                if self._works(build(fewer)):
                    kept[:] = fewer
            size = min(size // 2, len(kept) // 2) or int(size > 1)
        return kept
