"""The steps for a store in this process, each with its effect on the model.

Only a step that reads makes a read, because that may remove an expired key and hide a bug.
"""

from __future__ import annotations

import contextlib
import dataclasses
import math
import sys
from collections.abc import Iterable, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kv.checks import rules
from fuzzfarm.targets.kv.checks.machine.in_process_data import KEYS, SECONDS, VALUES, is_usual
from fuzzfarm.targets.kv.checks.machine.in_process_judging import JudgedStore, plain_effect
from fuzzfarm.targets.kv.checks.machine.in_process_model import (
    PLAIN_SIZE,
    ExpiringValue,
    State,
    broken_bounds,
    value_in,
)
from fuzzfarm.targets.kv.checks.operation_table import LISTINGS, OF_WHOLE_STORE, TABLE
from fuzzfarm.targets.kv.explaining.loops import writes_of
from fuzzfarm.targets.kv.interface import REJECTED, UNKNOWN, Pairs, Trait
from fuzzfarm.targets.kv.subjects.shape import brief, is_number
from fuzzfarm.targets.toolkit import costs
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Between, Owed
from fuzzfarm.targets.toolkit.program.outcomes import ProgramCrash
from fuzzfarm.targets.toolkit.rules import depends_on

_LEAST_OVERFLOW: Final = 2**31
"""The smallest sum that a store may reject, because it counts in 32 bits."""
_MOST_SHOWN: Final = 200


@dataclasses.dataclass(frozen=True, slots=True, eq=False, repr=False)
class About:
    """A time to live, which equals any number that is close enough."""

    seconds: float
    precision: float

    def __eq__(self, other: object) -> bool:
        if other is None:  # a store may round the rest down to nothing
            return self.seconds < self.precision or self.seconds <= 0
        return isinstance(other, int | float) and abs(other - self.seconds) <= self.tolerance_s

    @property
    def tolerance_s(self) -> float:
        """The largest error of a correct answer, which may be rounded to milliseconds."""
        return self.precision + 1e-3

    def __hash__(self) -> int:
        return 0  # no hash of the fields agrees with an approximate equality

    def __repr__(self) -> str:
        return f"{self.seconds:g}"


@dataclasses.dataclass(frozen=True)
class Batch(Owed):
    """A value for each key of a batch of reads."""

    values: Sequence[tuple[str, Sequence[str | None]]]
    """Each key, with the values that are right for it."""


class StoreSteps(JudgedStore):
    """One test case of a store. A step has the name and the arguments of its entry in the log."""

    def take(self, name: str, *arguments: Any) -> None:
        """Make a step. Only one that its row does not describe has a method of its name."""
        if name in ("length", *LISTINGS):
            self._list(name)
        elif name != "get" and name in TABLE and TABLE[name].is_plain:
            self._call_plain(name, *arguments)
        else:
            getattr(self, name)(*arguments)

    def attempt(self, operation: Operation) -> None:
        """Make a step without a verdict. One that raises may have had a part of its effect."""
        try:
            self.take(operation.name, *operation.arguments)
        except Violation:
            return
        except (ProgramCrash, MemoryError):
            raise
        except Exception:  # another claim judges this call
            for key, value in writes_of(operation):
                self._write_perhaps(key, ExpiringValue(value))
            self.model.allow_eviction(self.model.held)
            self.model.forget_deadlines()

    def remove_stale(self, keys: Iterable[str]) -> None:
        """Delete keys that the store may share with earlier instances."""
        for key in keys:
            self.log.add("delete", key)
            self.store.delete(key)

    def remove_later(self, keys: Sequence[str]) -> None:
        """Delete keys at the end. A store that shares its data loses them after a failure too."""
        left = [*keys]
        self._left_keys.append(left)
        if self.cleans_up:
            self._cleanup.callback(lambda: [self.store.delete(key) for key in left])

    def finish(self, first_reads: Sequence[str] = ()) -> None:
        """Read each key now and after each deadline unless a step has failed, and then close.

        The operations in `first_reads` come before `get`, which may remove an expired key.
        """
        with self._cleanup:
            if sys.exception() is not None:
                return
            self._is_quiet = True
            after = (deadline_s + self._step_s for deadline_s in self.model.deadlines)
            for time_s in sorted({self.timeline.elapsed_s, *after}):
                if time_s >= self.timeline.elapsed_s:
                    self.wait(time_s - self.timeline.elapsed_s)
                    for name in (*first_reads, "get"):
                        self._read_all(name)
            # Every store gets these calls, so that a test case does not depend on the sample
            # which has shown whether the store shares its data.
            for left in reversed(self._left_keys):
                while left:
                    self.remove_stale([left.pop(0)])
            self.close()

    def _read_all(self, name: str) -> None:
        if name in OF_WHOLE_STORE:
            self._list(name)
        elif name == "get_many":
            self.get_many(tuple(self.used_keys))
        else:
            for key in self.used_keys:
                self.take(name, key)

    def close(self) -> None:
        """Close the store. An error in that is a crash."""
        self.log.add("close")
        self._cleanup.close()

    def abandon(self) -> None:
        """End the test case without a verdict."""
        with contextlib.suppress(Exception):  # a broken store may also fail to close
            self._cleanup.close()

    @property
    def _step_s(self) -> float:
        return max(self.subject.features.precision, 1)

    def wait(self, seconds: float) -> None:
        """Advance the clock."""
        self.log.add("wait", seconds)
        timers_before = self.timeline.timer_count
        self.timeline.wait(seconds)
        costs.charge(self.timeline.timer_count - timers_before)
        self.model.note_duration(seconds)
        usual_s = max(*SECONDS, self.subject.features.lifetime) + 2 * self._step_s
        if seconds > usual_s and not self.subject.is_strict:
            self.model.allow_eviction(self.model.held)  # a cache may have a long default lifetime

    def clock_back(self, seconds: float) -> None:
        """Move the wall clock back."""
        self.log.add("clock_back", seconds)
        self._record(f"the clock goes back by {seconds:g} s")
        self.timeline.set_back(seconds)
        self.model.forget_deadlines()

    def reach_deadline(self, late: int) -> None:
        """Advance the clock to the next deadline, or to just after or before it."""
        times = (deadline_s + late * self._step_s for deadline_s in self.model.deadlines)
        now_s = self.timeline.elapsed_s
        self.wait(min((time_s - now_s for time_s in times if time_s > now_s), default=0))

    def set(self, key: str, value: str, ttl: float | None) -> None:
        """Write a key. Without a time to live, that removes an earlier deadline."""
        ttl = self.subject.fitted_ttl("set", ttl)
        if len(value) > PLAIN_SIZE:
            depends_on("max-memory")
        result = self._make("set", key, value, ttl)
        if not is_usual(ttl) and (result is REJECTED or result is False):
            self._write_perhaps(key, ExpiringValue(value, is_loose=True))
            return
        if result is REJECTED:
            with rules.HAS_ROOM:
                self._require_full(key, value, ttl)
            # Some stores drop the old value, so that it cannot be read after a failed update.
            self.model.apply(key, UNKNOWN, lambda state: [(None, state), (None, None)])
            self.model.order.note_possible_use(key)
            return
        self.model.order.note_write(key, is_new=key not in self.model.held)
        self.model.write(key, self.model.entry(value, ttl))

    def add(self, key: str, value: str, ttl: float | None) -> None:
        """Write a key unless it is there. One that has expired is not there."""
        ttl = self.subject.fitted_ttl("add", ttl)
        if not is_usual(ttl):
            self._make("add", key, value, ttl)
            self._write_perhaps(key, ExpiringValue(value, is_loose=True))
            return
        entry = self.model.entry(value, ttl)
        may_be_missing = None in self.model.states(key)
        self.model.order.note_possible_use(key)
        result = self._ask("add", key, value, ttl)
        if result is REJECTED or result is False:
            result = False
            if may_be_missing and not self._has_room(key, value):
                self._record(f"{self.shape.spelled('add', key, value, ttl)} is rejected")
                return
        self._judge(
            "add", (key, value, ttl), result, lambda state: [(state is None, state or entry)]
        )
        if may_be_missing and result is not False:
            self.model.hold(key, value, is_certain=result is True)

    def expire(self, key: str, seconds: float) -> None:
        """Give a key a new deadline. That must not bring an expired key back."""
        if not is_usual(seconds):
            self._make("expire", key, seconds)
            self.model.order.note_possible_use(key)
            self.model.apply(
                key, UNKNOWN, lambda old: [(None, old and ExpiringValue(old.value, is_loose=True))]
            )
            return
        renewed = self.model.entry("", seconds)

        def effect(state: State) -> list[tuple[object, State]]:
            if state is None:
                return [(False, None)]
            return [(True, renewed._replace(value=state.value))]

        self._call("expire", (key, seconds), effect)

    def ttl(self, key: str) -> None:
        """Read the time that a key has left."""

        def effect(state: State) -> list[tuple[object, State]]:
            if state is not None and state.is_loose:
                return [(About(0, math.inf), state)]
            if state is None or state.deadline_s is None:
                return [(None, state)]
            left_s = state.deadline_s - self.timeline.elapsed_s
            return [(About(left_s, self.model.precision), state)]

        self._call("ttl", (key,), effect)

    def incr(self, key: str, by: int) -> None:
        """Add to a counter. A store may reject that for a missing key, and must for a text."""
        states = self.model.states(key)
        if any(state and not _is_clear_cut(state.value) for state in states):
            return
        if None in states and any(state and not is_number(state.value) for state in states):
            return  # near its deadline, `incr` may fail on a text that `get` no longer finds
        counter = self.model.entry(str(by), None)

        def effect(state: State) -> list[tuple[object, State]]:
            if state is None:
                started = (by, counter)
                # Only a store that holds nothing cannot be full, and it may reject an unusual key.
                if self.shape.starts_counters and not self.model.held and key in KEYS:
                    return [started]
                return [started, (REJECTED, None)]
            if not state.value.isdigit():
                return [(REJECTED, state)]
            total = int(state.value) + by
            outcomes: list[tuple[object, State]] = [(total, state._replace(value=str(total)))]
            # It may not fit into a full store, or into the store's type of integer.
            if len(str(total)) > len(state.value) or total >= _LEAST_OVERFLOW:
                outcomes.append((REJECTED, state))
            return outcomes

        result = self._call("incr", (key, by), effect)
        if result is not REJECTED:
            self.model.hold(key, str(result))

    def outlive(self, key: str, value: str, seconds: int) -> None:
        """Write a key and let it expire, so that a lazy store still has it."""
        self.set(key, value, seconds)
        if self.shape.sets_expiry:
            self.wait(seconds + self._step_s)
        elif "expire" in self.subject.operations:
            self.expire(key, seconds)
            self.wait(seconds + self._step_s)
        else:
            self.wait(self.subject.features.lifetime + self._step_s)

    def get_many(self, keys: Sequence[str]) -> None:
        """Read several keys at once."""
        self.model.order.note_possible_use(*keys)
        values = self._ask("get_many", keys)
        if values is REJECTED and (not keys or any(key not in KEYS for key in keys)):
            return  # the store need not take an unusual key, or an empty batch
        rules.ANSWERS.count()
        owed = Batch([(key, [*map(value_in, self.model.states(key))]) for key in keys])
        line = f"{self.shape.spelled('get_many', keys)} gives {self._shown('get', values)}"
        if isinstance(values, list) and len(values) == len(keys):
            pairs = zip(keys, values, strict=True)
            if not any(self.model.apply(key, value, plain_effect("get")) for key, value in pairs):
                self._record(line)
                return
        self._blame("get_many", keys, line, owed, self._rule_for("get_many", *keys))

    def set_many(self, pairs: Pairs, ttl: float | None) -> None:
        """Write several keys at once. A store that rejects the batch may have written a part."""
        ttl = self.subject.fitted_ttl("set_many", ttl)
        self.model.order.note_possible_use(*dict(pairs))
        is_rejected = self._make("set_many", pairs, ttl) is REJECTED
        for key, value in pairs:
            if is_rejected:
                self._write_perhaps(key, self.model.entry(value, ttl))
            else:
                self.model.write(key, self.model.entry(value, ttl))

    def _write_perhaps(self, key: str, entry: ExpiringValue) -> None:
        self.model.order.note_possible_use(key)
        self.model.apply(key, UNKNOWN, lambda state: [(None, state), (None, entry), (None, None)])
        self.model.hold(key, entry.value, is_certain=False)

    def delete_many(self, keys: Sequence[str]) -> None:
        """Remove several keys at once. A store may stop at one that is missing."""
        if self._make("delete_many", keys) is not REJECTED:
            self._remove(keys)
            return
        for key in keys:
            self.model.apply(key, UNKNOWN, lambda state: [(None, state), (None, None)])

    def clear(self) -> None:
        """Empty the store, which also frees the room of expired keys."""
        self._make("clear")
        self._remove([*self.model.held])

    def _remove(self, keys: Iterable[str]) -> None:
        for key in keys:
            self.model.release(key)
            self.model.apply(key, UNKNOWN, lambda _: [(None, None)])

    def sweep(self) -> None:
        """Let the store remove expired keys, which must change no other."""
        self._make("sweep")
        if self.subject.sweeps_completely:
            self.model.sweep()

    def _list(self, name: str) -> None:
        self.model.order.note_possible_use(*self.model.held)
        result = self._ask(name)
        listed = self.model.listed()
        applied = self._rule_for(name, *listed)
        if self.model.has_expired_keys():
            applied = dataclasses.replace(applied, needs=(*applied.needs, "exact-length"))
        if self.model.has_swept:
            applied = dataclasses.replace(applied, needs=(*applied.needs, Trait.COMPLETE_SWEEP))
        applied.count()
        line = f"{self.shape.spelled(name)} gives {brief(result)[:_MOST_SHOWN]}"
        if bounds := broken_bounds(name, result, listed):
            if name == "length":
                line += f", not {bounds.least}"
                if bounds.most > bounds.least:
                    line += f" to {bounds.most}"
            self._blame(name, dict.fromkeys((*self.used_keys, *listed)), line, bounds, applied)
        self._record(line)

    def reopen(self) -> None:
        """Close the store, and open a new one on its files."""
        self._reopen("reopen", "close the store, and open it again")

    def reopen_unclosed(self) -> None:
        """Open a new store on the files as a killed process would leave them."""
        self._reopen("reopen_unclosed", "open the store again, without having closed it")

    def _reopen(self, name: str, words: str) -> None:
        depends_on("persistent", "buffered")
        self.log.add(name)
        self._record(words)
        if "commit" in self.subject.operations:
            self.store.ask("commit")
        getattr(self.store.instance, name)()
        self.model.order.note_possible_use(*self.model.held)  # the order need not be stored

    def repeat(self, key: str, value: str, then: str, rounds: int) -> None:
        """Write a key many times. A store that miscounts its size then seems to be full."""
        depends_on("max-memory")
        expires = then == "expire" and self.shape.sets_expiry
        ttl = 1 if expires else None
        words = f"up to {rounds} times: {self.shape.spelled('set', key, value, ttl)}"
        if then == "delete":
            words += ", and delete it"
        elif ttl:
            words += ", and let it expire"
        self._record(words)

        def write_once() -> None:
            self.set(key, value, ttl)
            if then == "delete":
                self.take("delete", key)
            elif ttl:
                self.wait(ttl + self._step_s)
                self.get(key)

        with self._quietly():
            for _ in range(rounds):
                write_once()
        others = {other: text for other, text in self.model.held.items() if other != key}
        as_many = tuple((f"other{number}", value) for number in range(rounds))
        if others and not self._fits_new_store(as_many):
            # A ring buffer or a CLOCK policy evicts old keys as it comes round, even if it has
            # room. Unlike a store with a leak, it then holds them again.
            self.model.allow_eviction(others)
            other, text = next(iter(others.items()))
            self.set(other, text, None)
            write_once()
            self.get(other)
        # Each round may have added a deadline, and `reach_deadline` looks through all of them.
        now_s = self.timeline.elapsed_s
        self.model.deadlines = {time_s for time_s in self.model.deadlines if time_s >= now_s}

    def fill(self, beyond: int) -> None:
        """Write other keys up to the capacity or beyond it, and count those that remain."""
        capacity = self.subject.features.capacity
        depends_on("capacity")
        keys = [f"k{number}" for number in range(capacity + beyond - len(self.model.held))]
        self._record(f"set {len(keys)} other keys, and read all")
        self.remove_later(keys)
        with self._quietly():
            for key in keys:
                self.set(key, "x", None)
            count = sum(self.get(key) is not None for key in (*self.used_keys, *keys))
        self._require_capacity(count)

    def count(self) -> None:
        """Count the written keys that remain. A replay does that in place of `fill`."""
        self._require_capacity(sum(self.store.get(key) is not None for key in self.model.held))

    def _require_capacity(self, count: int) -> None:
        capacity = self.subject.features.capacity
        self.log.add("count")
        with rules.CAPACITY:
            if count > capacity:
                owed = Between(0, capacity, wording=f"at most {capacity} keys")
                raise Violation(
                    "the store exceeds its capacity", expected=capacity, actual=count, owed=owed
                )


def _is_clear_cut(value: str) -> bool:
    """Return whether all stores agree that a value is a number, or that it is none.

    Some count from an empty value, from `007` or from `null`.
    """
    return bool(is_number(value)) or (value != "" and value in VALUES)
