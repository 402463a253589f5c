"""The state machine for a store in this process, whose time is virtual.

A stored test case selects rules by their positions. A rule for an operation that the store lacks is
therefore disabled and not removed, and a new rule has to come last, as those of `_add_rule` do.
"""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple

from hypothesis import strategies as st
from hypothesis.stateful import (
    Bundle,
    RuleBasedStateMachine,
    initialize,
    multiple,
    precondition,
    rule,
)

from fuzzfarm.targets.kv.checks.machine.in_process_data import (
    ANY_KEYS,
    ANY_VALUE,
    KEYS,
    NUMBERS,
    SECONDS,
    SHARED_PREFIX,
    UNUSUAL_SECONDS,
    VALUES,
    long_value,
)
from fuzzfarm.targets.kv.checks.machine.in_process_model import PLAIN_SIZE
from fuzzfarm.targets.kv.checks.machine.in_process_steps import StoreSteps
from fuzzfarm.targets.kv.checks.operation_table import (
    FORMER,
    LATER,
    LISTINGS,
    STEPS,
    Parameter,
    StoreRow,
)
from fuzzfarm.targets.kv.interface import LONGEST, Aliases
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit import costs, revisions

ROUNDS: Final = 200
"""The number of writes with which `repeat` reveals a leak of a few bytes."""
ROUNDS_OF_LONG: Final = 20
"""The number of the longest entries that exceeds the limit of a store which has shown one."""
MOST_FILLED: Final = 2000
_LOTS: Final = 32
"""The number of variants. `repeat` costs as much as ten test cases, so only one variant has it."""
_LOT: Final = st.sampled_from(range(2 * _LOTS))
"""The second half has the later operations too. No test case of an earlier release has drawn it."""
_CHOICES_IN_A_STEP: Final = 4
"""The cost of one call of the store, in the unit in which the search is charged."""
_KEYS: Final = st.sampled_from(KEYS)
_VALUES: Final = st.sampled_from(VALUES)
_SECONDS: Final = st.sampled_from(SECONDS)
_TTL: Final = st.none() | _SECONDS
_ANY_TTL: Final = st.none() | st.sampled_from((*SECONDS, *UNUSUAL_SECONDS))
"""Any time to live. The usual values come first, so that stored choices keep their meaning."""
_ENDINGS: Final = st.sampled_from(("overwrite", "delete", "expire"))
_MOSTLY_PLAIN: Final = st.one_of(_VALUES, st.sampled_from(VALUES[:2]), ANY_VALUE)
_ALIASES: Final = st.sampled_from((*[Aliases.NONE, Aliases.OTHERS] * 2, Aliases.NONE, Aliases.SET))
_READS: Final = ("contains", "length", "keys", "ttl", "items", "get_many", "values")
_LATER_READS: Final = tuple(row.name for row in LATER if row.is_plain and not row.removes_key)
_BATCH: Final = st.lists(_KEYS, max_size=4)


class _Variant(NamedTuple):
    """The costly parts that one test case has, and the reads with which it ends."""

    runs_timers: bool = False
    repeats: bool = False
    repeats_long: bool = False
    has_later_rules: bool = False
    last_reads: Sequence[str] = ()

    @classmethod
    def of(cls, lot: int, operations: frozenset[str]) -> _Variant:
        """Decode the one number that stored test cases have for all of this."""
        half, lot = divmod(lot, _LOTS)
        # A call costs far less than the choice of a rule, so these reads come without a step.
        offered = (*_READS, *_LATER_READS) if half else _READS
        reads = [name for name in offered if name in operations]
        first = lot % (len(reads) + 1)
        return cls(
            runs_timers=lot % 2 == 1,
            repeats=lot == _LOTS // 2,
            repeats_long=lot % 4 == 1,
            has_later_rules=half == 1,
            last_reads=reads[first : first + 2],
        )


def _needs(*operations: str) -> Callable[[Any], Any]:
    """Return the precondition that the store has one of these operations."""
    return precondition(lambda self: not self.subject.operations.isdisjoint(operations))


_NEEDS_EXPIRY: Final = precondition(lambda self: self.subject.has_expiry)


class _FirstRules(RuleBasedStateMachine):
    """The rules that both revisions have. Each `key` stands for one of the test case's keys."""

    subject: OwnStore

    def __init__(self) -> None:
        super().__init__()
        self._has_repeated = self._has_filled = False
        self._variant = _Variant()

    @functools.cached_property
    def steps(self) -> StoreSteps:
        """The test case's store, which the first step opens."""
        return StoreSteps(self.subject)

    def teardown(self) -> None:
        """Make the last reads, and close the store."""
        if "steps" in vars(self):
            self.steps.finish(self._variant.last_reads)

    def _key(self, key: str) -> str:
        return self.steps.used_keys[KEYS.index(key)]

    @rule(key=_KEYS, value=_VALUES, ttl=_TTL)
    def set(self, key: str, value: str, ttl: int | None) -> None:
        """Write a plain value."""
        self.steps.set(self._key(key), value, ttl)

    @_needs("expire")
    @rule(key=_KEYS, seconds=_SECONDS)
    def expire(self, key: str, seconds: int) -> None:
        """Give a key a new deadline."""
        self.steps.expire(self._key(key), seconds)

    @_needs("incr")
    @rule(key=_KEYS, by=st.sampled_from((1, 2)))
    def incr(self, key: str, by: int) -> None:
        """Add to a counter."""
        self.steps.incr(self._key(key), by)

    @_NEEDS_EXPIRY
    @rule(seconds=_SECONDS)
    def wait(self, seconds: int) -> None:
        """Advance the clock."""
        self.steps.wait(seconds)

    @precondition(lambda self: self.steps.model.deadlines)
    @rule(late=st.sampled_from((1, 0, -1)))
    def reach_deadline(self, late: int) -> None:
        """Advance the clock to the next deadline, or to just after or before it."""
        self.steps.reach_deadline(late)

    @precondition(lambda self: self.may_repeat())
    @rule(key=_KEYS, value=_VALUES, then=_ENDINGS)
    def repeat(self, key: str, value: str, then: str) -> None:
        """Write a key many times."""
        self._repeat(key, value, then, ROUNDS)

    def may_repeat(self) -> bool:
        """Return whether `repeat` is enabled."""
        return not self._has_repeated

    def _repeat(self, key: str, value: str, then: str, rounds: int) -> None:
        self._has_repeated = True
        costs.charge(_CHOICES_IN_A_STEP * rounds)
        self.steps.repeat(self._key(key), value, then, rounds)

    @precondition(lambda self: self.may_fill())
    @rule(beyond=st.sampled_from((0, 1, 5)))
    def fill(self, beyond: int) -> None:
        """Write other keys up to the capacity or beyond it."""
        self._has_filled = True
        costs.charge(_CHOICES_IN_A_STEP * self.subject.features.capacity)
        self.steps.fill(beyond)

    def may_fill(self) -> bool:
        """Return whether `fill` is enabled."""
        return not self._has_filled and 0 < self.subject.features.capacity <= MOST_FILLED


class FormerMachine(_FirstRules):
    """The machine that replays the test cases of earlier releases."""

    has_frozen_rules = True

    def __init__(self) -> None:
        super().__init__()
        self.steps.cleans_up = True  # a stored crash may be one of these deletions
        try:
            self.steps.remove_stale(KEYS)
        except BaseException:  # no teardown follows
            self.steps.abandon()
            raise


class StoreMachine(_FirstRules):
    """A state machine that calls a store, and lets deadlines pass between any two calls."""

    @initialize(data=st.data())
    def begin(self, data: st.DataObject) -> None:
        """Open the store, after choosing the keys, the methods and the variant of this case."""
        revisions.mark(data)
        keys: Sequence[str] = data.draw(ANY_KEYS)
        self._variant = _Variant.of(data.draw(_LOT), self.subject.operations)
        self.subject = self.subject.aliases.get(data.draw(_ALIASES), self.subject)
        if self.subject.has_timers and self._variant.runs_timers:
            self.subject = dataclasses.replace(self.subject, runs_timers=True)
        self.steps = StoreSteps(self.subject)
        if keys != KEYS and not self.subject.features.simple_keys:
            prefix = "" if self.subject.is_private else SHARED_PREFIX
            self.steps.used_keys = [self.subject.shape.fitted_key(prefix + key) for key in keys]
            self.steps.remove_later(self.steps.used_keys)
        if not self.subject.is_private:
            self.steps.remove_stale(self.steps.used_keys)
        if data.draw(st.booleans()):
            for key, value in zip(KEYS, VALUES, strict=False):
                self.set(key, value, None)
        elif self.subject.shape.has_lost_counters:
            # Only an empty store must start a counter, and few test cases begin with `incr`.
            self.incr(KEYS[0], 1)

    def may_repeat(self) -> bool:
        """Return whether this is one of the few test cases with `repeat`."""
        return self._variant.repeats and super().may_repeat()

    def may_repeat_long(self) -> bool:
        """Return whether the store has shown a limit, and this test case is to exhaust it."""
        has_limit = self.subject.longest < LONGEST
        return has_limit and self._variant.repeats_long and not self._has_repeated

    @precondition(may_repeat_long)
    @rule(key=_KEYS, then=_ENDINGS)
    def repeat_long(self, key: str, then: str) -> None:
        """Write the longest value that surely fits, often enough to reveal a leak of its size."""
        size = max(self.subject.longest, PLAIN_SIZE) - len(key)
        self._repeat(key, long_value(size), then, ROUNDS_OF_LONG)

    @precondition(lambda self: self.subject.features.evicts != "any" and self.may_fill())
    @rule(overwrites=st.booleans())
    def renew_and_fill(self, overwrites: bool) -> None:
        """Use the oldest of the keys again, and then make the store evict one."""
        for key in KEYS:
            self.set(key, "x", None)
        if overwrites:
            self.set(KEYS[0], "y", None)
        else:
            self.steps.get(self._key(KEYS[0]))
        self.fill(beyond=1)

    @rule(key=_KEYS, value=ANY_VALUE, ttl=_ANY_TTL)
    def set_unusual(self, key: str, value: str, ttl: float | None) -> None:
        """Write a value that a careless encoding damages, with any time to live."""
        self.steps.set(self._key(key), self.subject.shape.fitted_value(value), ttl)

    @_NEEDS_EXPIRY
    @rule(key=_KEYS, value=_VALUES, seconds=_SECONDS)
    def outlive(self, key: str, value: str, seconds: int) -> None:
        """Write a key, and let it expire."""
        self.steps.outlive(self._key(key), value, seconds)

    @_needs("incr")
    @rule(key=_KEYS, start=st.sampled_from(NUMBERS), ttl=_TTL)
    def count_from(self, key: str, start: str, ttl: int | None) -> None:
        """Write a number, and add to it."""
        self.set(key, start, ttl)
        self.incr(key, 1)

    @_needs("add")
    @rule(key=_KEYS, value=_MOSTLY_PLAIN, ttl=_ANY_TTL)
    def add(self, key: str, value: str, ttl: float | None) -> None:
        """Write a key unless it is there."""
        self.steps.add(self._key(key), self.subject.shape.fitted_value(value), ttl)

    @_needs(*LISTINGS)
    @rule(listing=st.sampled_from(LISTINGS))
    def iterate(self, listing: str) -> None:
        """Iterate over the keys, the values or both. If the store lacks that, take what it has."""
        name = next(name for name in (listing, *LISTINGS) if name in self.subject.operations)
        self.steps.take(name)

    @_needs("get_many")
    @rule(keys=_BATCH)
    def get_many(self, keys: list[str]) -> None:
        """Read several keys, some of which may be the same."""
        self.steps.get_many(tuple(map(self._key, keys)))

    @_needs("set_many")
    @rule(pairs=st.lists(st.tuples(_KEYS, _MOSTLY_PLAIN), max_size=3), ttl=_ANY_TTL)
    def set_many(self, pairs: list[tuple[str, str]], ttl: float | None) -> None:
        """Write several keys."""
        entries = {self._key(key): self.subject.shape.fitted_value(value) for key, value in pairs}
        self.steps.set_many(tuple(entries.items()), ttl)

    @_needs("delete_many")
    @rule(keys=_BATCH)
    def delete_many(self, keys: list[str]) -> None:
        """Remove several keys."""
        self.steps.delete_many(tuple(dict.fromkeys(map(self._key, keys))))

    @precondition(lambda self: self.subject.features.persistent)
    @rule(is_killed=st.booleans())
    def reopen(self, is_killed: bool) -> None:
        """Open a new store on the same files, after `close` or without it."""
        needs_close = self.subject.features.buffered and "commit" not in self.subject.operations
        if is_killed and not needs_close:
            self.steps.reopen_unclosed()
        else:
            self.steps.reopen()


def _add_rule(row: StoreRow, position: int) -> None:
    """Give the machine the rule for an operation that takes one key, or nothing."""
    is_later = row in LATER
    no_values: object = multiple() if is_later else None

    def with_key(self: _FirstRules, key: str) -> object:
        self.steps.take(row.name, self._key(key))
        return no_values

    def without_key(self: _FirstRules) -> object:
        self.steps.take(row.name)
        return no_values

    function: Any = with_key if row.parameters else without_key
    function.__name__ = row.name  # stored steps name their rules
    options: dict[str, Any] = {"key": _KEYS} if row.parameters else {}
    if is_later:  # Hypothesis sorts rules by their targets first, so the others keep their places
        options["target"] = Bundle(f"row{position:03}")
        function = precondition(lambda self: self._variant.has_later_rules)(function)
    machine = _FirstRules if row in FORMER else StoreMachine
    as_rule: Callable[[Any], Any] = rule(**options)
    setattr(machine, row.name, _needs(row.name)(as_rule(function)))


for _position, _row in enumerate(STEPS):
    if _row.parameters in ((), (Parameter.KEY,)) and _row.name not in LISTINGS:
        _add_rule(_row, _position)


def machine_for(subject: OwnStore) -> type[StoreMachine]:
    """Return the state machine for a store."""
    unfit = {"expire", "ttl", "incr"} - subject.former_operations
    if "expire" in unfit and not (subject.shape.sets_expiry or subject.features.lifetime):
        unfit |= {"wait", "reach_deadline"}
    if not 0 < subject.features.capacity <= MOST_FILLED:
        unfit.add("fill")
    # The former machine lacked these rules, and its test cases count the positions without them.
    former = type("Store", (FormerMachine,), {"subject": subject, **dict.fromkeys(unfit)})
    return type("Store", (StoreMachine,), {"subject": subject, "former": former})
