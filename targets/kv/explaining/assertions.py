"""Translates the outcome that the model demands into the types and units of the user's store."""

from __future__ import annotations

import datetime
from collections.abc import Mapping, Sequence
from typing import Any

from fuzzfarm.targets.kit.writing import Calls
from fuzzfarm.targets.kv.checks.machine.in_process_judging import WRITTEN
from fuzzfarm.targets.kv.checks.machine.in_process_model import Bounds
from fuzzfarm.targets.kv.checks.machine.in_process_steps import About, Batch
from fuzzfarm.targets.kv.checks.operation_table import GIVING_VALUES
from fuzzfarm.targets.kv.interface import REJECTED
from fuzzfarm.targets.kv.subjects.durations import Unit
from fuzzfarm.targets.kv.subjects.shape import Shape
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Between, Contains, Holds, Owed, Returns, Source, in_words

Demand = tuple[Calls, Owed]
"""The calls at the end of a test, with the outcome that they owe."""


class Translation:
    """The demand on one call of an operation, which has given `result`."""

    def __init__(self, shape: Shape, name: str, call: str, result: Any, missing: str) -> None:
        """`missing` is a call that returns the store's marker for a missing key, if it has one."""
        self._shape = shape
        self._name = name
        self._call = call
        self._result = result
        self._marker = () if shape.marker is None else (Source(missing),)

    def of(self, owed: Owed, *, missing_raises: bool) -> Demand:
        """Return the demand. With `missing_raises`, the call rejects a key that is missing."""
        match owed:
            case Batch():
                return self._batch(owed)
            case Bounds():
                return self._listing(owed)
            case Returns(values) if self._name in GIVING_VALUES:
                allowed, words = self._values(values)
                may_reject = missing_raises and None in values
                return self._call, Returns(allowed, may_reject=may_reject, wording=words)
            case Returns(values) if self._name == "ttl":
                return self._time_left(values, missing_raises=missing_raises)
            case Returns(values) if self._name == "incr":
                return self._total(values)
            case Returns((is_true, *_)):
                return self._answer(is_true=bool(is_true))
        return self._write() if owed is WRITTEN else (self._call, owed)

    def _write(self) -> Demand:
        if self._name in self._shape.reporting and not (
            self._name == "add" and self._shape.adds_silently
        ):
            return self._call, Holds(self._call, wording=WRITTEN.wording)
        return self._call, WRITTEN

    def _answer(self, *, is_true: bool) -> Demand:
        """Return the demand on a call that reports whether a key is there, or was added."""
        named = {"answer": self._call}
        if self._name != "add":
            return named, Holds("answer" if is_true else "not answer", wording=str(is_true))
        if is_true:
            return self._write()
        # Some stores raise an error for a key that is there.
        condition = "answer is not None" if self._shape.adds_silently else "not answer"
        return named, Holds(condition, may_reject=True, wording="no write")

    def _returned(self, text: Any) -> object:
        return None if text is None else self._shape.returned(text)

    def _values(self, texts: Sequence[object]) -> tuple[tuple[object, ...], str]:
        """Return the results that stand for some values of the model, and the phrase for them."""
        values = tuple(dict.fromkeys(map(self._returned, texts)))
        words = " or ".join("no value" if value is None else in_words(value) for value in values)
        return (values + self._marker if None in values else values), words

    def _batch(self, owed: Batch) -> Demand:
        is_mapping = isinstance(self._result, Mapping)
        conditions = [] if is_mapping else [f"len(found) == {len(owed.values)}"]
        phrases = []
        for index, (text, texts) in enumerate(owed.values):
            key = self._shape.key(text)
            allowed, words = self._values(texts)
            phrases.append(f"{words} for {in_words(key)}")
            item = f"found.get({literal(key)})" if is_mapping else f"found[{index}]"
            if not isinstance(self._result, BaseException):
                conditions.append(f"{item} in {literal(allowed)}")
        wording = ", and ".join(phrases) or "no values"
        return {"found": self._call}, Holds(
            " and ".join(conditions) or "not found", wording=wording
        )

    def _element(self, item: Any) -> object:
        if self._name == "keys":
            return self._shape.key(item)
        if self._name == "values":
            return self._returned(item)
        key, value = item
        return self._shape.key(key), self._returned(value)

    def _listing(self, bounds: Bounds) -> Demand:
        call = self._call
        if self._name == "length":
            return call, bounds
        if bounds.required:
            item, count = next(iter(bounds.required.items()))  # one missing element shows the bug
            wanted = Contains(self._element(item))
            if count == 1:
                return call, wanted
            condition = f"{call}.count({literal(wanted.part)}) >= {count}"
            return call, Holds(condition, wording=f"{wanted.words} {count} times")
        if not bounds.least <= len(self._result) <= bounds.most:
            wording = f"{bounds.words} {self._name}"
            return f"len({call})", Between(bounds.least, bounds.most, wording=wording)
        allowed = literal(
            [self._element(item) for item, count in bounds.allowed.items() for _ in range(count)]
        )
        condition = f"all(found.count(item) <= {allowed}.count(item) for item in found)"
        return {"found": call}, Holds(condition, wording=f"nothing but {allowed}")

    def _total(self, correct: Sequence[object]) -> Demand:
        totals = tuple(dict.fromkeys(None if total is REJECTED else total for total in correct))
        words = " or ".join("an error" if total is None else str(total) for total in totals)
        if None not in totals:
            return f"int({self._call})", Returns(totals)
        # `int` is of no use here, because its ValueError would pass for the store's rejection.
        texts = [str(total) for total in totals if total is not None]
        allowed = (*totals, *texts, *map(str.encode, texts))
        return self._call, Returns(allowed, may_reject=True, wording=words)

    def _time_left(self, correct: Sequence[object], *, missing_raises: bool) -> Demand:
        calls = {"left": self._call}
        scale = 1000 if self._shape.units["ttl"] is Unit.MILLISECONDS else 1
        if isinstance(self._result, datetime.timedelta):
            scale = 1
            seconds = "result.total_seconds() if isinstance(result, datetime.timedelta) else result"
            calls = {"result": self._call, "left": seconds}
        times = [left for left in correct if isinstance(left, About)]
        words = [f"about {left.seconds:g} s" for left in times]
        conditions = [
            f"left == pytest.approx({left.seconds * scale:g}, abs={left.tolerance_s * scale:g})"
            for left in times
        ]
        may_be_missing = None in correct  # that includes a time that may be rounded down to nothing
        if may_be_missing:
            words.append("no time to live")
            conditions.append("not 0 < (left or 0) < math.inf")
        may_reject = may_be_missing and missing_raises
        return calls, Holds(
            " or ".join(conditions), may_reject=may_reject, wording=" or ".join(words)
        )
