"""Draws single choices: booleans, numbers, strings and bytes."""

from __future__ import annotations

import math
import struct
from typing import Any, ClassVar, Final

from fuzzfarm.harness.engines.choices.direct.drawers import Drawer, code_of
from fuzzfarm.harness.engines.choices.direct.draws import Draws
from fuzzfarm.harness.engines.choices.direct.nodes import Node
from fuzzfarm.targets.support.libraries.hypothesis_internals import calls
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import choice_permitted
from fuzzfarm.targets.support.stored_choices import choices_to_bytes

_STOCK: Final = 300
"""The number of values from Hypothesis's distribution that a drawer keeps, as they are costly."""
_RESTOCK: Final = 0.1
_FEW: Final = 32
"""The size of a range of integers up to which they are treated as alternatives."""
_STEPS: Final = (1, 1, -1, -1, 2, -2, 3, 8)
_MAX_CHARACTERS: Final = 1000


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
        code = code_of(value) if type(value) is int else choices_to_bytes((value,))
        draws.tape += code
        if type(value) is float and math.isnan(value):
            nodes.append(Node(self, value))
            return struct.unpack("!d", code[1:])[0]  # each NaN of Hypothesis is a new object
        nodes.append(Node(self, value, (), code, value))
        return value

    def fitted(self, value: Any, _draws: Draws) -> Any:
        """Return a permitted value that resembles this one, or None."""
        return value if choice_permitted(value, self.constraints) else None

    def fresh(self, draws: Draws) -> Any:
        """Return a value from Hypothesis's distribution, which has constants and special cases."""
        stock = self._stock
        if draws.random() > max(_RESTOCK, 1 - len(stock) / 50):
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


class Float(PrimitiveDrawer):
    """A drawer of floating-point numbers."""

    kind = "float"
    value_type = float

    def fresh(self, draws: Draws) -> Any:
        """Return a random number, which is sometimes of an everyday size."""
        if draws.random() < 0.7:
            return super().fresh(draws)
        least = max(self.constraints["min_value"], -1000.0)
        most = min(self.constraints["max_value"], 1000.0)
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
        self._count: int = 0 if least is None or most is None else most - least + 1
        self._origin = min(max(0, self._least), self._most)

    def fitted(self, value: Any, _draws: Draws) -> Any:
        """Return the nearest permitted value."""
        return min(max(value, self._least), self._most)

    def fresh(self, draws: Draws) -> Any:
        """Return a random integer. A swarm keeps to one way, such as ascending numbers."""
        if 0 < self._count <= _FEW:
            return self._least + draws.index(self, self._count, None)
        way = draws.index(self, 8, None)
        earlier = draws.earlier.get(self)
        if way == 0 and earlier:
            step = draws.local.setdefault((self, way), draws.pick(_STEPS))
            value = earlier[-1].choice + step
        elif way == 1:
            value = self._origin + draws.count(4) * draws.pick((1, 1, -1))
        elif way == 2:
            bits = int(draws.random() * (self._count.bit_length() or 65))
            value = draws.pick((1, 1, -1)) * (1 << bits) + draws.pick((-1, 0, 0, 1))
        elif way <= 4:
            return super().fresh(draws)
        elif self._count:
            return self._least + draws.rng.randrange(self._count)
        else:
            size = draws.rng.getrandbits(draws.pick((5, 7, 10, 16, 32)))
            value = self._origin + draws.pick((size, -size))
        if not self._least <= value <= self._most:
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


class Bytes(PrimitiveDrawer):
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
        way = draws.index(self, 6, None)
        empty = self.value_type()
        if way <= 1:
            return super().fresh(draws)
        if way == 2:
            return self.fitted(draws.catalog.values.with_words(empty), draws)
        least = self.constraints["min_size"]
        most = self.constraints["max_size"]
        size = min(least + draws.count(min(5, (most - least) / 2) * draws.growth), most)
        if way > 3:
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
            piece = text[start:end] * draws.pick((0, 0, 0, 2, 3, 9, 33))
        elif chance < 0.5 and self.donors:
            other = draws.pick(self.donors).choice
            piece = other[int(draws.random() ** 2 * len(other)) :] + text[start:end]
        else:
            return super().varied(node, draws)
        return Node(self, text[:start] + piece + text[end:])

    def _random_items(self, count: int, draws: Draws) -> Any:
        return draws.rng.randbytes(count)


class Text(Bytes):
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
        for _ in range(count if len(known) < _MAX_CHARACTERS else 1):
            common = draws.pick((128, 128, 128, 128, 256, 0x3000, 0x110000))
            known.append(calls.character(self.constraints, draws.rng, common))
        del known[:-_MAX_CHARACTERS]
        return "".join(draws.rng.choices(known, k=count))


BY_KIND: Final = {
    drawer.kind: drawer for drawer in (BooleanDrawer, IntegerDrawer, Float, Bytes, Text)
}
