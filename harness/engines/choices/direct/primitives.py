"""Draws single choices: booleans, numbers, strings and bytes."""

from __future__ import annotations

import enum
import math
import struct
from typing import Any, ClassVar, Final

from fuzzfarm.harness.engines.choices.direct.drawers import Drawer, code_of
from fuzzfarm.harness.engines.choices.direct.draws import Draws, weighted
from fuzzfarm.harness.engines.choices.direct.nodes import Node
from fuzzfarm.targets.support.libraries.hypothesis_internals import calls
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import choice_permitted
from fuzzfarm.targets.support.stored_choices import choices_to_bytes

_STOCK: Final = 300
"""The number of values from Hypothesis's distribution that a drawer keeps, as they are costly."""
_RESTOCK: Final = 0.1
"""The least probability of asking Hypothesis for a value instead of taking one from the stock."""
_FIRST_STOCK: Final = 50
"""That probability starts at 1, and falls in proportion as the stock grows to this size."""
_FEW: Final = 32
"""The size of a range of integers up to which they are treated as alternatives."""
_STEPS: Final = (1, 1, -1, -1, 2, -2, 3, 8)
_UNBOUNDED_BITS: Final = 65
"""The powers of two to try without bounds. They include the limits of 64-bit integers."""
_EVERYDAY: Final = 1000.0
_ALPHABET_PREFIXES: Final = (128, 128, 128, 128, 256, 0x3000, 0x110000)
"""How many of an alphabet's first characters to choose from: mostly ASCII, and rarely all."""
_MAX_CHARACTERS: Final = 1000


class _IntegerWay(enum.Enum):
    ASCENDING = enum.auto()
    NEAR_ZERO = enum.auto()
    NEAR_POWER_OF_TWO = enum.auto()
    AS_IN_HYPOTHESIS = enum.auto()
    UNIFORM = enum.auto()


class _StringWay(enum.Enum):
    AS_IN_HYPOTHESIS = enum.auto()
    WORDS_OF_THE_CODE = enum.auto()
    FEW_CHARACTERS = enum.auto()
    ANY_CHARACTERS = enum.auto()


_INTEGER_WAYS: Final = weighted(
    {
        _IntegerWay.ASCENDING: 1,
        _IntegerWay.NEAR_ZERO: 1,
        _IntegerWay.NEAR_POWER_OF_TWO: 1,
        _IntegerWay.AS_IN_HYPOTHESIS: 2,
        _IntegerWay.UNIFORM: 3,
    }
)
_STRING_WAYS: Final = weighted(
    {
        _StringWay.AS_IN_HYPOTHESIS: 2,
        _StringWay.WORDS_OF_THE_CODE: 1,
        _StringWay.FEW_CHARACTERS: 1,
        _StringWay.ANY_CHARACTERS: 2,
    }
)


class PrimitiveDrawer(Drawer):
    """A drawer of one choice with fixed constraints."""

    is_primitive = True
    kind: ClassVar[str]
    value_type: ClassVar[type]

    def __init__(self, constraints: Any) -> None:
        self.constraints = constraints
        self._stock: list[Any] = []

    def make(self, draws: Draws, hint: Node | None, nodes: list[Node]) -> Any:
        """Draw a choice."""
        value = None
        if draws.script is not None:
            value = self.fitted(draws.scripted(self.value_type), draws)
        elif hint is not None and type(hint.choice) is self.value_type:
            value = self.fitted(hint.choice, draws)
        if value is None:
            value = self.fresh(draws)
        # Only integers recur often enough to cache their serialization.
        code = code_of(value) if type(value) is int else choices_to_bytes((value,))
        draws.tape += code
        if type(value) is float and math.isnan(value):
            # Hypothesis makes a new object for each NaN, which matters because containers compare
            # a NaN by its identity. The node is therefore not ready.
            nodes.append(Node(self, value))
            (copy,) = struct.unpack("!d", code[1:])
            return copy
        nodes.append(Node(self, value, (), code, value))
        return value

    def fitted(self, value: Any, _draws: Draws) -> Any:
        """Return a permitted value that resembles this one, or None."""
        return value if choice_permitted(value, self.constraints) else None

    def fresh(self, draws: Draws) -> Any:
        """Return a value from Hypothesis's distribution, which has constants and special cases."""
        stock = self._stock
        if draws.random() > max(_RESTOCK, 1 - len(stock) / _FIRST_STOCK):
            return draws.pick(stock)
        stock.append(calls.usual_choice(draws.data, self.kind, self.constraints))
        del stock[:-_STOCK]
        return stock[-1]

    def varied(self, node: Node, draws: Draws) -> Node | None:
        """Return a hint with a mutated value."""
        return Node(self, draws.catalog.values.changed(self.constraints, node.choice, ()))


class BooleanDrawer(PrimitiveDrawer):
    """A drawer of flags, and of the choices that continue a collection."""

    kind = "boolean"
    value_type = bool

    def fresh(self, draws: Draws) -> bool:
        """Return a random boolean."""
        probability: float = self.constraints["p"]
        if probability == 0.5:
            return bool(draws.index(self, 2, None))
        return draws.random() < probability


class FloatDrawer(PrimitiveDrawer):
    """A drawer of floating-point numbers."""

    kind = "float"
    value_type = float

    def fresh(self, draws: Draws) -> Any:
        """Return a random number, which is sometimes of an everyday size."""
        if draws.random() < 0.7:
            return super().fresh(draws)
        least = max(self.constraints["min_value"], -_EVERYDAY)
        most = min(self.constraints["max_value"], _EVERYDAY)
        rounded = round(draws.rng.uniform(least, most), draws.pick((0, 1, 2, 20)))
        return self.fitted(rounded, draws) or super().fresh(draws)


class IntegerDrawer(PrimitiveDrawer):
    """A drawer of integers."""

    kind = "integer"
    value_type = int

    def __init__(self, constraints: Any) -> None:
        super().__init__(constraints)
        least = constraints["min_value"]
        most = constraints["max_value"]
        self._least = -math.inf if least is None else least
        self._most = math.inf if most is None else most
        self._count = 0
        """The number of permitted values, or 0 if a bound is missing."""
        if least is not None and most is not None:
            self._count = most - least + 1
        self._origin = min(max(0, self._least), self._most)
        """The permitted value that is nearest to 0."""

    def fitted(self, value: Any, _draws: Draws) -> Any:
        """Return the nearest permitted value."""
        return min(max(value, self._least), self._most)

    def fresh(self, draws: Draws) -> Any:
        """Return a random integer. A swarm keeps to one way, such as ascending numbers."""
        if 0 < self._count <= _FEW:
            return self._least + draws.index(self, self._count, None)
        way = _INTEGER_WAYS[draws.index(self, len(_INTEGER_WAYS), None)]
        earlier = draws.earlier.get(self)
        if way is _IntegerWay.ASCENDING and earlier:
            # One step for the whole test case makes a sorted sequence, which chance rarely does.
            step = draws.local.setdefault((self, way), draws.pick(_STEPS))
            value = earlier[-1].choice + step
        elif way is _IntegerWay.NEAR_ZERO:
            value = self._origin + draws.count(4) * draws.pick((1, 1, -1))
        elif way is _IntegerWay.NEAR_POWER_OF_TWO:
            most_bits = self._count.bit_length() or _UNBOUNDED_BITS
            bits = int(draws.random() * most_bits)
            value = draws.pick((1, 1, -1)) * (1 << bits) + draws.pick((-1, 0, 0, 1))
        elif way is not _IntegerWay.UNIFORM:  # this also starts an ascending sequence
            return super().fresh(draws)
        elif self._count:
            return self._least + draws.rng.randrange(self._count)
        else:
            size = draws.rng.getrandbits(draws.pick((5, 7, 10, 16, 32)))
            value = self._origin + draws.pick((size, -size))
        if not self._least <= value <= self._most:
            # Mirror it first, or every value of the wrong sign would become the bound.
            value = self.fitted(2 * self._origin - value, draws)
        return value

    def varied(self, node: Node, draws: Draws) -> Node | None:
        """Return a hint with another value."""
        if 1 < self._count <= _FEW:
            offset = node.choice - self._least + 1 + int(draws.random() * (self._count - 1))
            return Node(self, self._least + offset % self._count)
        if draws.random() < 0.3:
            return Node(self, node.choice + draws.pick(_STEPS))
        return super().varied(node, draws)


class BytesDrawer(PrimitiveDrawer):
    """A drawer of byte strings."""

    kind = "bytes"
    value_type: ClassVar[type] = bytes

    def fitted(self, value: Any, draws: Draws) -> Any:
        """Return the value, cut or padded to a permitted length."""
        missing = self.constraints["min_size"] - len(value)
        if missing > 0:
            return value + self._random_items(missing, draws)
        return value[: self.constraints["max_size"]]

    def fresh(self, draws: Draws) -> Any:
        """Return a random string, which may consist of few characters or of the code's words."""
        way = _STRING_WAYS[draws.index(self, len(_STRING_WAYS), None)]
        empty = self.value_type()
        if way is _StringWay.AS_IN_HYPOTHESIS:
            return super().fresh(draws)
        if way is _StringWay.WORDS_OF_THE_CODE:
            return self.fitted(draws.catalog.values.with_words(empty), draws)
        least = self.constraints["min_size"]
        most = self.constraints["max_size"]
        average_extra = min(5, (most - least) / 2) * draws.growth
        size = min(least + draws.count(average_extra), most)
        if way is _StringWay.ANY_CHARACTERS:
            return self._random_items(size, draws)
        if (self, way) not in draws.local:
            draws.local[self, way] = [self._random_items(1, draws) for _ in range(3)]
        return empty.join(draws.rng.choices(draws.local[self, way], k=size))

    def varied(self, node: Node, draws: Draws) -> Node | None:
        """Return a hint with a mutated string."""
        text = node.choice
        chance = draws.random()
        start = int(draws.random() * len(text))
        end = start + 1 + draws.count(2)
        if chance < 0.25:
            return Node(self, draws.catalog.values.with_words(text))
        if chance < 0.4:
            copies = draws.pick((0, 0, 0, 2, 3, 9, 33))
            piece = text[start:end] * copies
        elif chance < 0.5 and self.donors:
            donor = draws.pick(self.donors).choice
            piece = donor[draws.low_index(len(donor)) :] + text[start:end]
        else:
            return super().varied(node, draws)
        return Node(self, text[:start] + piece + text[end:])

    def _random_items(self, count: int, draws: Draws) -> Any:
        return draws.rng.randbytes(count)


class TextDrawer(BytesDrawer):
    """A drawer of text."""

    kind = "string"
    value_type = str

    def __init__(self, constraints: Any) -> None:
        super().__init__(constraints)
        self._of_one: Any = {**constraints, "min_size": 1, "max_size": 1}
        self._permitted: set[str] = set()
        self._characters: list[str] = []

    def fitted(self, value: Any, draws: Draws) -> Any:
        """Return the characters that are in the alphabet, cut or padded to a permitted length."""
        if len(self._permitted) > _MAX_CHARACTERS:
            self._permitted.clear()
        for character in set(value) - self._permitted:
            if choice_permitted(character, self._of_one):
                self._permitted.add(character)
            else:
                value = value.replace(character, "")
        return super().fitted(value, draws)

    def _random_items(self, count: int, draws: Draws) -> str:
        known = self._characters
        # Looking up a permitted character is slow, so a full stock gets only one for each string.
        new = count if len(known) < _MAX_CHARACTERS else 1
        for _ in range(new):
            limit = draws.pick(_ALPHABET_PREFIXES)
            known.append(calls.character(self.constraints, draws.rng, limit))
        del known[:-_MAX_CHARACTERS]
        return "".join(draws.rng.choices(known, k=count))


BY_KIND: Final = {
    drawer.kind: drawer
    for drawer in (BooleanDrawer, IntegerDrawer, FloatDrawer, BytesDrawer, TextDrawer)
}
