"""The state machine for a store in this process, whose time is virtual.

Only the rules `get` and `ttl` read a key, because a read may remove an expired key and hide a bug.
"""

from __future__ import annotations

import contextlib
import dataclasses
import sys
from collections.abc import Iterable, Sequence
from typing import Any, ClassVar, Final

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition, rule

from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Log
from fuzzfarm.targets.frontends.pyfunction.as_subject.timeline import Timeline
from fuzzfarm.targets.kv.checks import rules
from fuzzfarm.targets.kv.checks.machine.in_process_model import Effect, ExpiringValue, Model, State
from fuzzfarm.targets.kv.interface import REJECTED, RESULT_TRAITS, UNKNOWN, Implementation
from fuzzfarm.targets.toolkit import stories
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import Rule, depends_on, watches

KEYS: Final = ("a", "b", "ab")
VALUES: Final = ("x", "y", "5", "0", "", "long" * 10)
SECONDS: Final = (2, 5, 1, 60)
ROUNDS: Final = 200
"""The number of writes with which `repeat` reveals a leak."""
MOST_FILLED: Final = 2000
LOSES: Final = "the store loses a key too early"
KEEPS: Final = "the store keeps a key that should be gone"
COUNTS: Final = "the store reports that it has deleted a key that was gone"
WRONG: Final = "the store returns a wrong value"
_KEYS: Final = st.sampled_from(KEYS)
_VALUES: Final = st.sampled_from(VALUES)
_SECONDS: Final = st.sampled_from(SECONDS)


@dataclasses.dataclass(frozen=True, slots=True, eq=False, repr=False)
class About:
    """A time to live, which equals any number that is close enough."""

    seconds: float
    precision: float

    def __eq__(self, other: object) -> bool:
        if other is None:  # a store may round the rest down to nothing
            return self.seconds < self.precision or self.seconds <= 0
        return isinstance(other, int | float) and abs(other - self.seconds) <= self.precision + 1e-3

    def __hash__(self) -> int:
        return 0

    def __repr__(self) -> str:
        return f"{self.seconds:g}"


class StoreSteps(RuleBasedStateMachine):
    """A state machine that calls a store, and lets deadlines pass between any two calls."""

    subject: ClassVar[Implementation]

    def __init__(self, stale_keys: Iterable[str] = KEYS) -> None:
        """Make a store, and delete the keys that it may share with earlier instances."""
        super().__init__()
        self.log = Log()
        self._has_repeated = self._has_filled = self._is_quiet = False
        with contextlib.ExitStack() as cleanup:
            timeline = Timeline(is_asynchronous=self.subject.is_asynchronous)
            self.timeline = cleanup.enter_context(timeline)
            self.store = self.subject.open(timeline)
            self.model = Model(self.subject.features, lambda: timeline.elapsed_s)
            for key in stale_keys:
                self.log.add("delete", key)
                self.store.delete(key)
            self._cleanup = cleanup.pop_all()

    def teardown(self) -> None:
        """Read each key now and after each deadline, unless a step has failed."""
        with self._cleanup:
            if sys.exception() is not None:
                return
            self._is_quiet = True
            after = (deadline_s + self._step_s for deadline_s in self.model.deadlines)
            for time_s in sorted({self.timeline.elapsed_s, *after}):
                if time_s >= self.timeline.elapsed_s:
                    self._advance(time_s - self.timeline.elapsed_s)
                    for key in KEYS:
                        self.get(key)

    def close(self) -> None:
        """End the test case without further reads."""
        self._cleanup.close()

    def _advance(self, seconds: float) -> None:
        self.log.add("wait", seconds)
        self.timeline.wait(seconds)

    @property
    def _step_s(self) -> float:
        return max(self.subject.features.precision, 1)

    @rule(key=_KEYS, value=_VALUES, ttl=st.none() | _SECONDS)
    def set(self, key: str, value: str, ttl: int | None) -> None:
        """Write a key. Without a time to live, that removes an earlier deadline."""
        ttl = ttl if self.subject.sets_expiry else None
        call = self.subject.spelled("set", key, value, ttl)
        self._record(call)
        self.log.add("set", key, value, ttl)
        if self.store.set(key, value, ttl) is REJECTED:
            with rules.HAS_ROOM:
                self._require_full(call, key, value)
            # Some stores drop the old value, so that it cannot be read after a failed update.
            self.model.apply(key, UNKNOWN, lambda state: [(None, state), (None, None)])
            return
        entry = ExpiringValue(value, self.model.deadline(ttl))
        self.model.apply(key, UNKNOWN, lambda _: [(None, entry)])
        self.model.hold(key, value)

    @rule(key=_KEYS)
    def get(self, key: str) -> None:
        """Read a key."""
        self._read(key)

    def _read(self, key: str) -> object:
        return self._call("get", (key,), lambda state: [(state and state.value, state)])

    @rule(key=_KEYS)
    def delete(self, key: str) -> None:
        """Remove a key."""
        if None not in self.model.states(key):
            self.model.held.pop(key, None)
        self._call("delete", (key,), lambda state: [(state is not None, None)])

    @rule(key=_KEYS, seconds=_SECONDS)
    def expire(self, key: str, seconds: int) -> None:
        """Give a key a new deadline. That must not bring an expired key back."""
        deadline_s = self.model.deadline(seconds)

        def effect(state: State) -> list[tuple[object, State]]:
            return [
                (False, None) if state is None else (True, ExpiringValue(state.value, deadline_s))
            ]

        self._call("expire", (key, seconds), effect)

    @rule(key=_KEYS)
    def ttl(self, key: str) -> None:
        """Read the time that a key has left."""

        def effect(state: State) -> list[tuple[object, State]]:
            if state is None or state.deadline_s is None:
                return [(None, state)]
            left_s = state.deadline_s - self.timeline.elapsed_s
            return [(About(left_s, self.subject.features.precision), state)]

        self._call("ttl", (key,), effect)

    @rule(key=_KEYS, by=st.sampled_from((1, 2)))
    def incr(self, key: str, by: int) -> None:
        """Add to a counter. A store may reject that for a missing key, and must for a text."""
        if any(state and not state.value for state in self.model.states(key)):
            return  # some stores count from an empty value
        new_deadline_s = self.model.deadline(None)

        def effect(state: State) -> list[tuple[object, State]]:
            if state is None:
                started = (by, ExpiringValue(str(by), new_deadline_s))
                # Only a store that holds nothing cannot be full.
                if self.subject.starts_counters and not self.model.held:
                    return [started]
                return [started, (REJECTED, None)]
            if not state.value.isdigit():
                return [(REJECTED, state)]
            total = int(state.value) + by
            outcomes: list[tuple[object, State]] = [(total, state._replace(value=str(total)))]
            if len(str(total)) > len(state.value):  # it may not fit into a full store
                outcomes.append((REJECTED, state))
            return outcomes

        result = self._call("incr", (key, by), effect)
        if result is not REJECTED:
            self.model.hold(key, str(result))

    @rule(seconds=_SECONDS)
    def wait(self, seconds: int) -> None:
        """Advance the clock."""
        self._advance(seconds)

    @precondition(lambda self: self.model.deadlines)
    @rule(late=st.sampled_from((1, 0, -1)))
    def reach_deadline(self, late: int) -> None:
        """Advance the clock to the next deadline, or to just after or before it."""
        times = (deadline_s + late * self._step_s for deadline_s in self.model.deadlines)
        now_s = self.timeline.elapsed_s
        self._advance(min((time_s - now_s for time_s in times if time_s > now_s), default=0))

    @precondition(lambda self: not self._has_repeated)  # this rule costs as much as all others
    @rule(key=_KEYS, value=_VALUES, then=st.sampled_from(("overwrite", "delete", "expire")))
    def repeat(self, key: str, value: str, then: str) -> None:
        """Write a key many times. A store that miscounts its size then seems to be full."""
        self._has_repeated = True
        depends_on("max-memory")
        ttl = 1 if then == "expire" and self.subject.sets_expiry else None
        ending = {"delete": ", and delete it", "expire": ", and let it expire" * bool(ttl)}
        call = self.subject.spelled("set", key, value, ttl)
        self._record(f"up to {ROUNDS} times: {call}{ending.get(then, '')}")
        self._is_quiet = True
        for _ in range(ROUNDS):
            self.set(key, value, ttl)
            if then == "delete":
                self.delete(key)
            elif ttl:
                self._advance(ttl + self._step_s)
                self.get(key)
        self._is_quiet = False
        self.model.deadlines = {it for it in self.model.deadlines if it >= self.timeline.elapsed_s}

    @precondition(lambda self: not self._has_filled)
    @rule(beyond=st.sampled_from((0, 1, 5)))
    def fill(self, beyond: int) -> None:
        """Write other keys up to the capacity or beyond it, and count those that remain."""
        self._has_filled = self._is_quiet = True
        capacity = self.subject.features.capacity
        depends_on("capacity")
        keys = [f"k{number}" for number in range(capacity + beyond - len(self.model.held))]
        stories.add(self._now, f"set {len(keys)} other keys, and read all")
        self._cleanup.callback(lambda: [self.store.delete(key) for key in keys])
        for key in keys:
            self.set(key, "x", None)
        count = sum(self._read(key) is not None for key in (*KEYS, *keys))
        self._is_quiet = False
        self._require_capacity(count)

    def count(self) -> None:
        """Count the written keys that remain. A replay does that in place of `fill`."""
        self._require_capacity(sum(self.store.get(key) is not None for key in self.model.held))

    def _require_capacity(self, count: int) -> None:
        capacity = self.subject.features.capacity
        self.log.add("count")
        with rules.CAPACITY:
            if count > capacity:
                raise Violation("the store exceeds its capacity", expected=capacity, actual=count)

    @property
    def _now(self) -> str:
        return f"{self.timeline.elapsed_s:g} s"

    def _record(self, what: str) -> None:
        if not self._is_quiet:
            stories.add(self._now, what)

    def _call(self, name: str, arguments: tuple[str] | tuple[str, int], effect: Effect) -> object:
        """Call an operation, and raise Violation unless the model allows its result."""
        key, call = arguments[0], self.subject.spelled(name, *arguments)
        self.log.add(name, *arguments)
        try:
            result = getattr(self.store, name)(*arguments)
        except Exception:  # the story must end with the call that failed
            stories.add(self._now, call)
            raise
        line = call if result is UNKNOWN else f"{call} gives {self._shown(name, result)}"
        applied = self._rule_for(name, key)
        applied.count()
        correct = self.model.apply(key, result, effect)
        if not correct:
            self._record(line)
            return result
        stories.add(self._now, line)
        expected = " or ".join(dict.fromkeys(self._shown(name, one) for one in correct))
        symptom = self._symptom(name, arguments, result, effect)
        summary = "the store reports a wrong time to live" if name == "ttl" else symptom
        detail = f"{call} should give {expected}"
        raise applied.broken(Violation(summary, detail, key=symptom, facts=tuple(correct)))

    def _shown(self, name: str, result: object) -> str:
        if name == "get" and isinstance(result, str):
            return repr(self.subject.returned(result))
        return "an error" if result is REJECTED else repr(result)

    def _rule_for(self, name: str, key: str) -> Rule:
        """Return the rule for a call, with the features and traits that decide its answer."""
        if not watches:
            return rules.ANSWERS
        needs = [*self.model.features_of(key, is_timing=name == "ttl")]
        if name in RESULT_TRAITS:
            needs.append(RESULT_TRAITS[name])
        return dataclasses.replace(rules.ANSWERS, needs=tuple(needs))

    def _symptom(self, name: str, arguments: Sequence[Any], result: object, effect: Effect) -> str:
        """Return the crash key, which is the same for all calls that can show one bug."""
        key = arguments[0]
        entry = next(filter(None, self.model.states(key)), None)
        if entry is None and name == "incr":
            old = self.model.held.get(key, "")
            return KEEPS if old.isdigit() and result == int(old) + arguments[1] else WRONG
        if entry is None:
            # This harmless bug is common, and must not hide those that return old data.
            return COUNTS if name == "delete" else KEEPS
        if name != "ttl":
            return LOSES if result in (expected for expected, _ in effect(None)) else WRONG
        if not isinstance(result, int | float):
            return LOSES if self.store.get(key) is None else KEEPS
        is_early = entry.deadline_s is None or self.timeline.elapsed_s + result < entry.deadline_s
        return LOSES if is_early else KEEPS

    def _require_full(self, call: str, key: str, value: str) -> None:
        """Raise Violation if a new store takes twice as much as the one that rejected a write."""
        values = 2 * [*self.model.held.values(), value]
        keys = [f"other{number}" for number in range(len(values))]
        other = self.subject.open(self.timeline)
        results = [other.set(*pair, None) for pair in zip(keys, values, strict=True)]
        has_room = REJECTED not in results and [*map(other.get, keys)] == values
        for name in keys:
            other.delete(name)
        if not has_room:
            self._record("the store rejects that")
            return
        stories.add(self._now, f"{call} is rejected")
        raise Violation(
            "the store rejects a write although it has room",
            f"a new store takes {key!r} with twice as much data",
        )


def machine_for(subject: Implementation) -> type[StoreSteps]:
    """Return the state machine with the rules that apply to a store."""
    unfit = {"expire", "ttl", "incr"} - subject.operations
    if not (subject.sets_expiry or "expire" in subject.operations or subject.features.lifetime):
        unfit |= {"wait", "reach_deadline"}
    if not 0 < subject.features.capacity <= MOST_FILLED:
        unfit.add("fill")
    return type("Store", (StoreSteps,), {"subject": subject, **dict.fromkeys(unfit)})
