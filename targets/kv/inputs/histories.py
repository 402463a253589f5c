"""Histories of calls and clock steps for the user's store, with whatever any store accepts.

A history is text such as `set "a", "x", 0.5`, with one operation in each line. `limit` and
`methods` choose how the store is made and called. `judge` names the demand on the last operation.
"""

from __future__ import annotations

import enum
import random
from collections.abc import Collection, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit.histories import Format, number_from
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kv.checks.machine import in_process_data as data
from fuzzfarm.targets.kv.checks.operation_table import STEPS, TABLE, Parameter
from fuzzfarm.targets.kv.explaining.loops import NUMBERED
from fuzzfarm.targets.kv.interface import REOPENINGS, Aliases
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar
from fuzzfarm.targets.toolkit.token_mutations import Words

SETTINGS: Final = ("limit", "methods", "judge")
LONGEST_S: Final = 2.0**32 + 1
_MOST_ROUNDS: Final = 2000
_LONGEST_TEXT: Final = 5000
_LARGEST_COUNTER: Final = "9223372036854775807"
_NO_WORDS: Final = Words()


class Demand(enum.StrEnum):
    """The arguments of `judge`. Each includes the earlier ones."""

    NO_ACCIDENT = "no-accident"
    NO_WRONG_VALUE = "no-wrong-value"
    RIGHT_ANSWER = "right-answer"


def _is_text(text: Any) -> bool:
    return isinstance(text, str) and text.encode(errors="replace").decode() == text


def _is_key(key: Any) -> bool:
    """Return whether a key is safe for a store that uses it as a path, and is not reserved."""
    return _is_text(key) and ".." not in key and not key.startswith(("/", "~", NUMBERED))


def _is_value(value: Any) -> bool:
    """Return whether a value is a text, or a number that fits into a counter."""
    largest = (len(_LARGEST_COUNTER), _LARGEST_COUNTER)
    return _is_text(value) and not (value.isdigit() and (len(value), value) > largest)


def _are_keys(keys: Any) -> bool:
    return isinstance(keys, tuple) and all(map(_is_key, keys))


def _are_pairs(pairs: Any) -> bool:
    return isinstance(pairs, tuple) and all(
        isinstance(pair, tuple) and len(pair) == 2 and _is_key(pair[0]) and _is_value(pair[1])
        for pair in pairs
    )


def _is_ttl(ttl: Any) -> bool:
    return ttl is None or _is_duration(ttl)


_is_duration: Final = number_from(-LONGEST_S, LONGEST_S)
_is_count: Final = number_from(1, _MOST_ROUNDS)
_IS_VALID: Final = {
    Parameter.KEY: _is_key,
    Parameter.VALUE: _is_value,
    Parameter.TTL: _is_ttl,
    Parameter.SECONDS: _is_duration,
    Parameter.BY: _is_count,
    Parameter.KEYS: _are_keys,
    Parameter.PAIRS: _are_pairs,
}
FORMAT: Final = Format(
    b"kv history 1",
    {
        **{row.name: [_IS_VALID[parameter] for parameter in row.parameters] for row in STEPS},
        **dict.fromkeys((*REOPENINGS, "close"), ()),
        "wait": (number_from(0, LONGEST_S),),
        "clock_back": (number_from(0, 1e9),),
        "fill": (_is_count,),
        "repeat": (_is_key, _is_value, _is_count),
        "limit": (_is_count,),
        "methods": (tuple(Aliases.__members__).__contains__,),
        "judge": (tuple(Demand).__contains__,),
    },
    most_lines=40,
)
_USUAL: Final = (*["set"] * 8, *["get"] * 3, *["wait"] * 5, "delete", "delete", "clock_back")
_COSTLY: Final = ("fill", "repeat", *REOPENINGS)
_OPTIONAL: Final = tuple(row.name for row in STEPS if not row.is_required)


class Drawer:
    """The source of the operations of one history, which share a few keys and durations."""

    def __init__(
        self,
        draw: Draw,
        offered: Collection[str] = _OPTIONAL,
        words: Words = _NO_WORDS,
        lifetime: float = 0,
    ) -> None:
        self._draw = draw
        self._words = words
        self._keys: Sequence[str] = data.KEYS[: draw.choice((1, 2, 2, 3))]
        if draw.chance(0.15):
            self._keys = draw.choice((*data.SIMILAR_KEYS, *[("a", self._word())] * 8))
        self._durations = [self._number(), lifetime or draw.choice(data.SECONDS)]
        # A few kinds of calls in one history meet each other more often than all kinds would.
        optional = [name for name in _OPTIONAL if name in offered] or ["get"]
        self._names = (*_USUAL, *[draw.choice(optional) for _ in range(3)] * 2)

    def history(self) -> list[Operation]:
        """Return a new history, which ends by reading each key before and after a wait."""
        draw = self._draw
        found = []
        if draw.chance(0.3):
            found.append(Operation("limit", (draw.choice((1, 2, 2, 3, 4)),)))
        if draw.chance(0.25):
            found.append(Operation("methods", (draw.choice([*Aliases.__members__]),)))
        if draw.chance(0.6):
            found += (Operation("set", (key, self._value(), self._ttl())) for key in self._keys)
        found += (self.operation() for _ in range(draw.integer(1, 9)))
        keys = self._keys[:: draw.choice((1, -1))]
        reads = [Operation("get", (key,)) for key in keys]
        return [*found, *reads * draw.chance(0.6), Operation("wait", (self._step(),)), *reads]

    def operation(self, name: str = "") -> Operation:
        """Return an operation with this name, or with any."""
        draw = self._draw
        name = name or draw.choice(_COSTLY if draw.chance(0.06) else self._names)
        key = draw.choice(self._keys)
        if name in TABLE:
            drawn = (self._argument(parameter, key) for parameter in TABLE[name].parameters)
            return Operation(name, tuple(drawn))
        match name:
            case "wait" | "clock_back":
                return Operation(name, (self._step(),))
            case "repeat":
                return Operation(name, (key, self._value(), self._count()))
            case "fill" | "limit":
                return Operation(name, (self._count(),))
        return Operation(name, (key,) * len(FORMAT.parameters[name]))

    def _argument(self, parameter: Parameter, key: str) -> object:
        match parameter:
            case Parameter.KEY:
                return key
            case Parameter.VALUE:
                return self._value()
            case Parameter.TTL:
                return self._ttl()
            case Parameter.SECONDS:
                return self._ttl() or 0
            case Parameter.BY:
                return self._count()
        batch = [self._draw.choice(self._keys) for _ in range(self._draw.integer(0, 3))]
        if parameter is Parameter.PAIRS:
            return tuple({each: self._value() for each in batch}.items())
        return tuple(batch)

    def _of_code(self) -> float:
        """Return a number of the changed code, or one next to it."""
        number: float = min(abs(self._draw.choice(self._words.numbers)), LONGEST_S - 1)
        number = abs(number + self._draw.integer(-1, 1))
        return number if number % 1 else int(number)

    def _number(self) -> float:
        draw = self._draw
        if self._words.numbers and draw.chance(0.5):
            return self._of_code()
        fraction = draw.integer(0, 9) + draw.choice((0.5, 0.25, 0.001))
        large: int = draw.choice((2 ** draw.integer(6, 32), 10 ** draw.integer(2, 9)))
        return draw.choice((draw.integer(0, 3), draw.integer(0, 100), fraction, large))

    def _count(self) -> int:
        number = drawing.some(self._draw, 1, 40)
        if self._words.numbers and self._draw.chance(0.5):
            number = int(self._of_code())
        return max(1, min(number, _MOST_ROUNDS))

    def _ttl(self) -> float | None:
        draw = self._draw
        if draw.chance(0.2):
            return self._number() * draw.choice((1, 0, -1))
        return draw.choice((None, *self._durations))

    def _step(self) -> float:
        """Return seconds that often end near a deadline, by themselves or with another step."""
        seconds = self._draw.choice(self._durations)
        near = (seconds + 2, seconds + 1, seconds, max(seconds - 1, 0), seconds * 2 // 3, 1)
        return min(self._draw.choice((*near, seconds // 2, self._number())), LONGEST_S)

    def _word(self) -> str:
        return self._draw.choice(self._words.texts or data.UNUSUAL_VALUES)

    def _value(self) -> str:
        draw = self._draw
        if draw.chance(0.85):
            return draw.choice(("x", "y", "5", *data.VALUES))
        size = min(int(self._number()), _LONGEST_TEXT)
        return draw.choice((self._word(), draw.choice(data.UNUSUAL_VALUES), "x" * size))

    def mutated(self, operations: Sequence[Operation]) -> list[Operation]:
        """Return a history with a few operations added, drawn again, moved or removed."""
        draw = self._draw
        found = [operation for operation in operations if operation.name != "judge"]
        self._keys = [given[0] for name, given in found if name == "set"] or self._keys
        self._durations += (arguments[0] for name, arguments in found if name == "wait")
        for _ in range(draw.integer(1, 3)):
            at = draw.integer(0, len(found))
            old = found[at : at + 1]
            again = [self.operation(name) for name, _ in old]
            found[at : at + 1] = draw.choice(([self.operation(), *old], again, [], old))
            if draw.chance(0.2):
                found[draw.integer(0, len(found)) : 0] = old
        return found


def _change(history: bytes, max_size: int, rng: random.Random) -> bytes:
    drawer = Drawer(drawing.from_random(rng))
    operations = FORMAT.decode(history)
    changed = drawer.mutated(operations) if operations and rng.random() < 0.6 else drawer.history()
    return FORMAT.encode(changed)[:max_size]


GRAMMAR: Final = Grammar(
    build=lambda draw: FORMAT.encode(Drawer(draw).history()),
    tokens=lambda history: history.splitlines(keepends=True),
    change=_change,
)
