"""Calls a store in this process, and reports a result that the model does not allow."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import re
import struct
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, NoReturn

from fuzzfarm.targets.kit.operations import Log, Operation
from fuzzfarm.targets.kv.checks import rules
from fuzzfarm.targets.kv.checks.machine.in_process_data import KEYS, is_usual
from fuzzfarm.targets.kv.checks.machine.in_process_model import (
    Effect,
    Model,
    State,
    size_of,
    value_in,
)
from fuzzfarm.targets.kv.checks.operation_table import GIVING_VALUES, TABLE, Result, duration_of
from fuzzfarm.targets.kv.interface import REJECTED, RESULT_TRAITS, UNKNOWN, Pairs
from fuzzfarm.targets.kv.subjects.shape import OwnStore, brief, is_number
from fuzzfarm.targets.toolkit import stories
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers, Owed, Returns
from fuzzfarm.targets.toolkit.rules import Rule, watches

LOSES: Final = "the store loses a key too early"
KEEPS: Final = "the store keeps a key that should be gone"
COUNTS: Final = "the store reports that it has deleted a key that was gone"
WRONG: Final = "the store returns a wrong value"
_SUMMARIES: Final = {
    "ttl": "the store reports a wrong time to live",
    "add": "add takes a live key for a missing one",
}
REFUSALS: Final = (ValueError, TypeError, OverflowError, AssertionError, struct.error)
"""The errors with which any code may reject an unusual time to live."""
WRITTEN: Final = Answers(wording="a write that succeeds")
is_filling: Final = re.compile(r"k\d+").fullmatch
"""Returns a match for the keys that `fill` writes."""


class StoreLog(Log):
    """The operations of a test case, with the way in which it has called the store."""

    def __init__(self, subject: OwnStore) -> None:
        super().__init__()
        self.subject = subject


class JudgedStore:
    """An open store with its model, and the record of its calls."""

    def __init__(self, subject: OwnStore) -> None:
        """Make and open a store."""
        self.subject = subject
        self.shape = subject.shape
        self.log = StoreLog(subject)
        self.used_keys: Sequence[str] = KEYS
        self.cleans_up = not subject.is_private
        self._left_keys: list[list[str]] = []
        self._is_quiet = False
        self._room_for: dict[Pairs, bool] = {}
        with contextlib.ExitStack() as cleanup:
            timeline = self.timeline = cleanup.enter_context(subject.timeline())
            self.store = subject.shape.calls(timeline)
            self.model = Model(subject, lambda: timeline.elapsed_s)
            self._cleanup = cleanup.pop_all()

    def get(self, key: str) -> object:
        """Read a key."""
        value = self._call_plain("get", key)
        if value is not None:
            self.model.order.note_hit(key)
        return value

    def _call_plain(self, name: str, key: str) -> object:
        if TABLE[name].removes_key:
            self.model.release(key)
        return self._call(name, (key,), plain_effect(name))

    @property
    def _now(self) -> str:
        return f"{self.timeline.elapsed_s:g} s"

    def _record(self, what: str) -> None:
        if not self._is_quiet:
            stories.add(self._now, what)

    @contextlib.contextmanager
    def _quietly(self) -> Iterator[None]:
        was_quiet = self._is_quiet
        self._is_quiet = True
        try:
            yield
        finally:
            self._is_quiet = was_quiet

    def _make(self, name: str, *arguments: Any) -> object:
        """Call an operation whose result the story does not show."""
        if not self._is_quiet:
            self._record(self.shape.spelled(name, *arguments))
        self.log.add(name, *arguments)
        try:
            return self.store.ask(name, *arguments)
        except REFUSALS:
            if is_usual(duration_of(Operation(name, arguments))):
                raise
            return REJECTED

    def _ask(self, name: str, *arguments: object) -> object:
        """Call an operation whose line in the story has to wait for its result."""
        self.log.add(name, *arguments)
        try:
            return self.store.ask(name, *arguments)
        except Exception:  # the story must end with the call that failed
            stories.add(self._now, self.shape.spelled(name, *arguments))
            raise

    def _call(self, name: str, arguments: tuple[Any, ...], effect: Effect) -> object:
        if name != "get":
            self.model.order.note_possible_use(arguments[0])
        result = self._ask(name, *arguments)
        self._judge(name, arguments, result, effect)
        return result

    def _judge(self, name: str, arguments: tuple[Any, ...], result: object, effect: Effect) -> None:
        """Raise Violation unless the model allows the result of an operation on one key."""
        key = arguments[0]
        applied = self._rule_for(name, key)
        applied.count()
        correct = self.model.apply(key, result, effect)
        if not correct and self._is_quiet:
            return
        call = self.shape.spelled(name, *arguments)
        line = call
        if result is not UNKNOWN:
            line += f" gives {self._shown(name, result)}"
        if not correct:
            self._record(line)
            return
        owed = Returns(tuple(correct))
        if _may_be_wrong_like_get(name, result):
            self._blame(name, [key], line, owed, applied)
        stories.add(self._now, line)
        expected = " or ".join(dict.fromkeys(self._shown(name, answer) for answer in correct))
        symptom = self._symptom(name, arguments, result, effect)
        summary = _SUMMARIES.get(name, symptom)
        detail = f"{call} should give {expected}"
        raise applied.broken(Violation(summary, detail, key=symptom, owed=owed))

    def _blame(
        self, name: str, keys: Iterable[str], line: str, owed: Owed, applied: Rule
    ) -> NoReturn:
        """Raise the violation for a wrong result of a call that has changed nothing.

        If `get` is wrong too, the failure is that of `get`, so that one bug is one crash.
        """
        stories.add(self._now, line)
        logged = len(self.log.operations)
        with self._quietly():
            for key in keys:
                self.get(key)
        del self.log.operations[logged:]  # the explainer takes the last operation for the failure
        raise applied.broken(Violation(f"{name} disagrees with get", line, owed=owed))

    def _shown(self, name: str, result: object) -> str:
        if isinstance(result, list):
            return f"[{', '.join(self._shown(name, item) for item in result)}]"
        if name in GIVING_VALUES and isinstance(result, str):
            return brief(self.shape.returned(result))
        return "an error" if result is REJECTED else repr(result)

    def _rule_for(self, name: str, *keys: str) -> Rule:
        """Return the rule for a call, with the features and traits that decide its answer."""
        if not watches:
            return rules.ANSWERS
        needs: list[str] = []
        for key in keys:
            needs += self.model.features_of(key, is_timing=name == "ttl")
            if key not in KEYS and not is_filling(key):
                needs.append("simple-keys")
        if name in RESULT_TRAITS:
            needs.append(RESULT_TRAITS[name])
        return dataclasses.replace(rules.ANSWERS, needs=tuple(dict.fromkeys(needs)))

    def _symptom(self, name: str, arguments: Sequence[Any], result: object, effect: Effect) -> str:
        """Return the crash key, which is the same for all calls that can show one bug."""
        key = arguments[0]
        entry = next(filter(None, self.model.states(key)), None)
        if entry is None and name == "incr":
            old = self.model.held.get(key, "")
            _, by = arguments
            counts_from_old = is_number(old) and result == int(old) + by
            return KEEPS if counts_from_old else WRONG
        if entry is None:
            # This harmless bug is common, and must not hide those that return old data.
            return COUNTS if name == "delete" else KEEPS
        if name != "ttl":
            results_if_missing = (expected for expected, _ in effect(None))
            return LOSES if result in results_if_missing else WRONG
        if not isinstance(result, int | float):
            return LOSES if self.store.get(key) is None else KEEPS
        is_early = entry.deadline_s is None or self.timeline.elapsed_s + result < entry.deadline_s
        return LOSES if is_early else KEEPS

    def _require_full(self, key: str, value: str, ttl: float | None) -> None:
        """Raise Violation if a new store takes twice as much as the one that rejected a write."""
        if not self._has_room(key, value):
            self._record("the store rejects that")
            return
        stories.add(self._now, f"{self.shape.spelled('set', key, value, ttl)} is rejected")
        raise Violation(
            "the store rejects a write although it has room",
            f"a new store takes {brief(key)} with twice as much data",
            owed=WRITTEN,
        )

    def _has_room(self, key: str, value: str) -> bool:
        """Return whether a new store takes a write and the held entries twice.

        With that margin, the check need not know how the store accounts for its memory.
        """
        is_full = key not in self.model.held and len(self.model.held) >= len(KEYS)
        is_unknown = self.model.is_crowded or (is_full and not self.subject.features.capacity)
        if is_unknown and not self.subject.is_strict:
            return False  # a part of the store, such as a shard, may be full
        pairs = tuple(
            (f"other{number}".ljust(size_of(name), "x"), text)
            for number, (name, text) in enumerate(2 * [*self.model.held.items(), (key, value)])
        )
        if key not in KEYS and not is_filling(key):  # the key itself may be the reason
            if not self.subject.is_private:
                return False
            pairs += ((key, value),)
        if pairs not in self._room_for:
            self._room_for[pairs] = self._fits_new_store(pairs)
        return self._room_for[pairs]

    def _fits_new_store(self, pairs: Pairs) -> bool:
        other = self.shape.calls(self.timeline)
        made: list[Operation] = []

        def call(name: str, *arguments: object) -> object:
            made.append(Operation(name, arguments))
            try:
                return getattr(other, name)(*arguments)
            except Exception:  # the finding has to show the calls to the store that has failed
                self.log.operations[:] = made
                raise

        results = [call("set", key, value, None) for key, value in pairs]
        fits = REJECTED not in results and all(call("get", key) == value for key, value in pairs)
        for key, _ in pairs:
            call("delete", key)
        return fits


@functools.cache
def plain_effect(name: str) -> Effect:
    """Return the effect that the row of a plain operation describes."""
    row = TABLE[name]

    def effect(state: State) -> list[tuple[object, State]]:
        result = value_in(state) if row.result is Result.VALUE else state is not None
        return [(result, None if row.removes_key else state)]

    return effect


def _may_be_wrong_like_get(name: str, result: object) -> bool:
    """Return whether a call has left its key as it was, so that `get` can be asked about it."""
    row = TABLE[name]
    if row.is_plain and not row.removes_key:
        return name != "get"
    return name in ("add", *GIVING_VALUES) and result in (None, False)
