"""The state of the test case that is being drawn, and the style of its random values."""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple, NoReturn, Protocol, TypeVar

from fuzzfarm.harness.engines.choices.direct.nodes import Maker, Node
from fuzzfarm.harness.engines.choices.values import Values
from fuzzfarm.targets.support.libraries.hypothesis_internals import calls
from fuzzfarm.targets.support.stored_choices import choices_to_bytes

_Item = TypeVar("_Item")
_SWARM_WEIGHTS: Final = (0, 0, 1, 1, 3, 10)
"""A swarm drops a third of the alternatives, because some undo the progress of others."""
_MAX_WEIGHED: Final = 24
"""The most alternatives that each get a weight. A swarm keeps a random subset of any more."""
NO_HINTS: Final[Iterator[Node | None]] = iter(())


def weighted(weights: Mapping[_Item, int]) -> tuple[_Item, ...]:
    """Repeat each item by its weight. Indexing the result is faster than `random.choices`."""
    return tuple(item for item, weight in weights.items() for _ in range(weight))


class Compiler(Protocol):
    """The interface of `catalog.Catalog`, which supplies the drawers."""

    keeps_values: bool

    @property
    def values(self) -> Values:
        """The mutator of single values."""

    def drawer(self, strategy: Any) -> Maker:
        """Return the drawer of a strategy."""

    def primitive(self, kind: str, constraints: calls.Constraints) -> Maker:
        """Return the drawer of a choice."""


class Style(NamedTuple):
    """The way in which the random values of one test case depart from the usual distribution."""

    growth: float = 1.0
    """The factor by which collections and strings are longer."""
    reuse: float = 0.15
    """The probability that a strategy repeats one of its values."""
    swarm: float = 0.0
    """The probability that a strategy keeps to some of its alternatives (swarm testing)."""
    fuel: int = 60
    """The number of random draws in an argument after which it is completed as soon as possible."""


class Draws:
    """The source of one test case. `tape` receives the choices with which Hypothesis replays it."""

    data: calls.DirectData

    def __init__(self, catalog: Compiler, rng: random.Random, style: Style) -> None:
        self.catalog = catalog
        self.rng = rng
        self.random = rng.random
        self.style = style
        self.fuel = style.fuel
        self.growth = style.growth
        self.tape = bytearray()
        self.record: Callable[[bytearray], object] = len
        """Stores the tape where it survives a crash of the process."""
        self.script: Iterator[Any] | None = None
        """The stored choices to follow, instead of hints and chance."""
        self.hints = NO_HINTS
        """The hints for the draws of the innermost code that is not ours, such as a composite."""
        self.drawn: list[Node] = []
        """The nodes of that code's draws."""
        self.depth = 0
        """The depth of spans that Hypothesis would have."""
        self.effects = 0
        """The number of draws so far that depend on more than their own choices."""
        self.leaves = 0
        """The number of leaves that the innermost recursive strategy may still draw."""
        self.branches = 1
        """The number of kinds of inner node that this strategy has."""
        self.earlier: dict[Maker, list[Node]] = {}
        self.inherited: Mapping[Maker, Sequence[Node]] = {}
        """The nodes of the test case that is mutated."""
        self.local: dict[object, Any] = {}
        """The state that strategies keep for one test case."""
        self.rules: set[str] = set()
        """The names of the rules that have run."""

    def value(self, strategy: Any) -> Any:
        """Return a value of a strategy to code that is not ours."""
        if self.depth <= 1:  # each argument of the test gets its own fuel
            self.fuel = self.style.fuel
        value = self.catalog.drawer(strategy).draw(self, next(self.hints, None), self.drawn)
        self.commit()
        return value

    def choice(self, kind: str, constraints: calls.Constraints, forced: Any) -> Any:
        """Return one choice to code that is not ours."""
        if forced is None:
            drawer = self.catalog.primitive(kind, constraints)
            value = drawer.draw(self, next(self.hints, None), self.drawn)
        else:
            value = forced
            if self.script is not None:
                self.scripted(type(forced))  # Hypothesis stores forced choices too
            self.tape += choices_to_bytes([forced])
        self.commit()
        return value

    def commit(self) -> None:
        """Record the choices so far.

        Call this before any code of the user runs, including that of `map` and of preconditions,
        because it may kill the process.
        """
        if len(self.tape) > calls.MAX_BYTES:
            self.data.mark_overrun()
        self.record(self.tape)

    def reject(self) -> NoReturn:
        """End the test case without a result."""
        self.data.mark_invalid()

    def scripted(self, kind: type) -> Any:
        """Return the next stored choice, or reject the test case if it has another type."""
        choice = next(self.script or iter(()), None)
        if type(choice) is not kind:
            self.reject()
        return choice

    def pick(self, items: Sequence[_Item]) -> _Item:
        """Return a random item."""
        return items[int(self.random() * len(items))]  # faster than `rng.choice`

    def low_index(self, count: int) -> int:
        """Return a random index below `count`, which is in the first quarter half of the time."""
        return int(self.random() ** 2 * count)

    def count(self, average: float) -> int:
        """Return a geometrically distributed size with about this average."""
        return int(-math.log(1 - self.random()) * (average + 0.5))

    def index(self, drawer: Maker, count: int, hint: Node | None) -> int:
        """Return the index of one of `count` alternatives."""
        if hint is not None and hint.choice is not None:
            return int(hint.choice % count)
        if self.script is not None:
            return int(self.scripted(int) % count)
        if self.fuel < 0 or not self.style.swarm:
            return int(self.random() * count)
        table: Sequence[int] | None = self.local.get(drawer)
        if table is None:
            table = self.local[drawer] = self._swarm(count)
        return table[int(self.random() * len(table))] % count

    def _swarm(self, count: int) -> Sequence[int]:
        every = range(count)
        if self.random() >= self.style.swarm:
            return every
        if count > _MAX_WEIGHED:
            return [self.pick(every) for _ in range(2 + self.count(4))]
        table: list[int] = []
        for index in every:
            table += [index] * self.pick(_SWARM_WEIGHTS)
        return table or every
