"""Draws the strategies that consist of others, with exactly the choices that Hypothesis reads."""

from __future__ import annotations

import functools
from collections.abc import Iterator, Sequence
from typing import Any, Final

from hypothesis.errors import UnsatisfiedAssumption

from fuzzfarm.harness.engines.choices.direct.drawers import Drawer, code_of, first_part
from fuzzfarm.harness.engines.choices.direct.draws import NO_HINTS, Compiler, Draws
from fuzzfarm.harness.engines.choices.direct.nodes import Maker, Node
from fuzzfarm.targets.support.libraries.hypothesis_internals import machines, strategies
from fuzzfarm.targets.support.stored_choices import choices_to_bytes

_ATTEMPTS: Final = 3
"""The number of values that Hypothesis tries for a filter, a mapping or a unique item."""
_RECURSION_ATTEMPTS: Final = 20
_MAX_SEARCHED: Final = 2000
"""The most elements of `sampled_from` among which a compared value is looked up."""
_NEWEST: Final = 0
_OLDEST: Final = -1
"""Hypothesis counts the values of a bundle from its end."""
_MORE: Final = choices_to_bytes([True])
_END: Final = choices_to_bytes([False])


class Compound(Drawer):
    """A drawer for a shape. Its parts are compiled when needed, as they may contain it again."""

    def __init__(self, shape: Any, catalog: Compiler) -> None:
        self._shape = shape
        self._catalog = catalog

    @functools.cached_property
    def _inner(self) -> Maker:
        return self._catalog.drawer(self._shape.inner)


class SampledDrawer(Compound):
    """A drawer for `sampled_from` and `just`. Hypothesis too passes the elements themselves."""

    _shape: strategies.Sampled

    def make(self, draws: Draws, hint: Node | None, nodes: list[Node]) -> Any:
        """Draw an element."""
        elements, is_constant = self._shape
        if is_constant:
            node = Node(self, None, (), b"", elements[0])
        else:
            index = draws.index(self, len(elements), hint)
            node = Node(self, index, (), code_of(index), elements[index])
        draws.tape += node.code or b""
        nodes.append(node)
        return node.value

    def hint_for(self, value: object) -> Node | None:
        """Return the hint for an element that is a number or a string, or None if there is none."""
        for index, element in enumerate(self._shape.elements[:_MAX_SEARCHED]):
            if type(element) is type(value) and element == value:
                return Node(self, index)
        return None


class BundleDrawer(Compound):
    """A drawer for the bundle of a state machine."""

    _shape: strategies.Bundled

    def make(self, draws: Draws, hint: Node | None, nodes: list[Node]) -> Any:
        """Draw a value of the bundle. A swarm may keep to the newest or the oldest."""
        references = machines.bundle_of(draws.data, self._shape.name)
        if not references:
            draws.reject()
        if hint is None and draws.script is None:
            anywhere = int(draws.random() * len(references))
            ways = (_NEWEST, _OLDEST, anywhere, anywhere)
            hint = Node(self, ways[draws.index(self, len(ways), None)])
        index = draws.index(self, len(references), hint)
        draws.tape += code_of(index)
        draws.effects += 1  # the value depends on the earlier steps, so no node around it is ready
        nodes.append(hint or Node(self, index))
        reference = references[-1 - index]
        if self._shape.consumes:
            del references[-1 - index]
        if self._shape.gives_reference:
            return reference
        return machines.value_of(draws.data, reference)


class OneOfDrawer(Compound):
    """A drawer for `one_of`."""

    _shape: strategies.OneOf

    @functools.cached_property
    def _alternatives(self) -> list[Maker | None]:
        return [None] * len(self._shape.alternatives)

    def build(self, draws: Draws, hint: Node | None, parts: list[Node]) -> tuple[Any, Any]:
        """Draw from one alternative."""
        index = self._index(draws, hint)
        draws.tape += code_of(index)
        drawer = self._alternatives[index]
        if drawer is None:
            drawer = self._catalog.drawer(self._shape.alternatives[index])
            self._alternatives[index] = drawer
        return index, drawer.draw(draws, first_part(hint), parts)

    def _index(self, draws: Draws, hint: Node | None) -> int:
        if draws.fuel < 0 and hint is None and draws.script is None and draws.random() < 0.7:
            return 0  # by convention, the first alternative ends a recursion
        return draws.index(self, len(self._alternatives), hint)


class LevelDrawer(OneOfDrawer):
    """A drawer for a node of `recursive`, which takes the branches that allow the greatest depth.

    A subtree then fits in any place, and a leaf can grow.
    """

    def _index(self, draws: Draws, hint: Node | None) -> int:
        count = len(self._alternatives)
        branches = draws.branches
        if draws.script is not None or (count - 1) % branches:
            return super()._index(draws, hint)
        if hint is not None:
            wanted = int(hint.choice)
        elif draws.fuel < 0 or draws.random() < 2 * branches / (count + 2 * branches):
            wanted = 0
        else:
            wanted = 1 + draws.index(self, branches, None)
        if wanted == 0:  # a leaf
            return 0
        deepest = count - branches  # the alternatives repeat the branches for each depth
        return deepest + (wanted - 1) % branches


class ProductDrawer(Compound):
    """A drawer for `tuples` and `builds`."""

    _shape: strategies.Product

    @functools.cached_property
    def _drawers(self) -> list[Maker]:
        return [self._catalog.drawer(part) for part in self._shape.parts]

    def build(self, draws: Draws, hint: Node | None, parts: list[Node]) -> tuple[Any, Any]:
        """Draw each part, and combine them."""
        hints = iter(hint.parts) if hint else NO_HINTS
        values = [drawer.draw(draws, next(hints, None), parts) for drawer in self._drawers]
        _, function, names = self._shape
        if function is None:
            return None, tuple(values)
        draws.commit()
        if not values:  # such a function has only its state to make different values from
            draws.effects += 1
        if not names:
            return None, function(*values)
        named = dict(zip(names, values[-len(names) :], strict=True))
        return None, function(*values[: -len(names)], **named)


class DerivedDrawer(Compound):
    """A drawer for `filter` and `map`."""

    _shape: strategies.Derived
    spans = 2

    def build(self, draws: Draws, hint: Node | None, parts: list[Node]) -> tuple[Any, Any]:
        """Draw until a value is accepted. Rejected attempts stay on the tape, but have no node."""
        _, conditions, function = self._shape
        hint = first_part(hint)
        for attempt in range(_ATTEMPTS):
            try:
                value = self._inner.draw(draws, hint, parts)
                draws.commit()
                if function is not None:
                    return None, function(value)
            except UnsatisfiedAssumption:
                if function is None or attempt + 1 == _ATTEMPTS:
                    raise
            else:
                if all(holds(value) for holds in conditions):
                    return None, value
            parts.clear()
            hint = None  # it would give the same value again
        return draws.reject()


class CollectionDrawer(Compound):
    """A drawer for lists, on which sets and dictionaries are built."""

    _shape: strategies.Collection
    is_sequence = True

    def __init__(self, shape: strategies.Collection, catalog: Compiler) -> None:
        super().__init__(shape, catalog)
        self.spans = 4 if shape.keys else 2

    @functools.cached_property
    def _inner(self) -> Maker:
        return self._catalog.drawer(self._shape.item)

    @functools.cached_property
    def _pair(self) -> Maker:
        """The drawer that the node of a key and its value names."""
        return Drawer()

    def build(self, draws: Draws, hint: Node | None, parts: list[Node]) -> tuple[Any, Any]:
        """Draw the items."""
        shape = self._shape
        growth = draws.growth
        hints = hint.parts if hint else self._random_hints(draws)
        draws.growth = min(growth, 1.0)  # nested sizes would multiply
        if shape.keys or draws.script is not None:
            values = self._one_by_one(draws, hints, parts)
        else:
            values = self._at_once(draws, hints, parts)
        draws.growth = growth
        if shape.least != shape.most:
            draws.tape += _END
        if shape.is_text:
            return None, "".join(values)
        return None, values

    def _random_hints(self, draws: Draws) -> list[None]:
        shape = self._shape
        average = shape.average - shape.least
        if average:  # the upper bound cuts off the long lists, which would lower the average
            average /= 1 - 0.7 * average / (shape.most - shape.least)
        extra = draws.count(average * draws.growth)
        return [None] * (shape.least + min(extra, max(draws.fuel, 0)))

    def _at_once(self, draws: Draws, hints: Sequence[Node | None], parts: list[Node]) -> list[Any]:
        shape = self._shape
        item = self._inner
        tape = draws.tape
        values = []
        if len(hints) > shape.most:
            hints = hints[: int(shape.most)]
        missing = [None] * (shape.least - len(hints))
        # Hypothesis draws no flags for a list of a fixed length.
        more = _MORE if shape.least != shape.most else b""
        for hint in [*hints, *missing]:
            tape += more
            values.append(item.draw(draws, hint, parts))
        return values

    def _one_by_one(
        self, draws: Draws, hints: Sequence[Node | None], parts: list[Node]
    ) -> list[Any]:
        shape = self._shape
        rejections = 0
        has_given_up = False
        values: list[Any] = []
        seen: list[set[Any]] = [set() for _ in shape.keys]
        while True:
            position = len(values) + rejections
            is_wanted = position < len(hints)
            if draws.script is not None and shape.least != shape.most:
                is_wanted = draws.scripted(bool)
            has_enough = len(values) >= shape.least
            if has_given_up and not has_enough:
                draws.reject()
            if has_enough and (has_given_up or not is_wanted or len(values) >= shape.most):
                return values
            if shape.least != shape.most:
                draws.tape += _MORE
            hint = hints[position] if position < len(hints) else None
            if item := self._unique_item(draws, hint, seen):
                node, value = item
                parts.append(node)
                values.append(value)
            else:
                rejections += 1
                has_given_up = rejections > max(3, 2 * len(values))  # as in Hypothesis's `many`

    def _unique_item(
        self, draws: Draws, hint: Node | None, seen: list[set[Any]]
    ) -> tuple[Node, Any] | None:
        shape = self._shape
        hints: Iterator[Node | None] = iter([hint])
        if hint and shape.suffix is not None:  # the hint is a pair of a key and its value
            hints = iter(hint.parts)
        hint = next(hints, None)
        for _ in range(_ATTEMPTS):
            nodes: list[Node] = []
            value = self._inner.draw(draws, hint, nodes)
            hint = None  # it would give the same duplicate again
            draws.commit()
            keys = [key(value) for key in shape.keys]
            if any(map(set.__contains__, seen, keys)):
                continue
            for known, key in zip(seen, keys, strict=True):
                known.add(key)
            if shape.suffix is None:
                return nodes[0], value
            suffix = self._catalog.drawer(shape.suffix).draw(draws, next(hints, None), nodes)
            return Node(self._pair, None, nodes), (value, *suffix)
        return None


class _TooManyLeaves(BaseException):
    """The end of an attempt to draw a recursive value."""


class RecursionDrawer(Compound):
    """A drawer for `recursive`."""

    _shape: strategies.Recursion

    def build(self, draws: Draws, hint: Node | None, parts: list[Node]) -> tuple[Any, Any]:
        """Draw until a value has few enough leaves."""
        _, least, most, branches = self._shape
        hint = first_part(hint)
        fuel = draws.fuel
        outer = (draws.leaves, draws.branches)
        start = len(draws.tape)
        effects = draws.effects
        allowed = min(fuel, int(draws.random() * 4 * most) + 4 * least)
        for attempt in range(_RECURSION_ATTEMPTS):
            draws.leaves = most
            draws.branches = branches
            draws.fuel = allowed >> attempt  # each attempt aims at a tree of half the size
            try:
                value = self._inner.draw(draws, hint, parts)
                if 0 <= draws.leaves <= most - least:
                    draws.fuel += fuel - allowed
                    return None, value
            except _TooManyLeaves:
                pass
            finally:
                draws.leaves, draws.branches = outer
            parts.clear()
            hint = None
            # Hypothesis would have given up in the middle of a ready node, and then drawn again
            # from the wrong choices. It therefore must not see this attempt.
            if draws.script is None:
                if draws.effects != effects:
                    break
                del draws.tape[start:]
        return draws.reject()


class LeafDrawer(Compound):
    """A drawer for the base of `recursive`."""

    _shape: strategies.Leaf

    def build(self, draws: Draws, hint: Node | None, parts: list[Node]) -> tuple[Any, Any]:
        """Count a leaf and draw it."""
        draws.leaves -= 1
        if draws.leaves < 0:
            raise _TooManyLeaves
        return None, self._inner.draw(draws, first_part(hint), parts)


class OpaqueDrawer(Compound):
    """A drawer that runs the strategy's own code, as for `composite`, and answers its draws."""

    _shape: strategies.Opaque
    spans = 2

    def build(self, draws: Draws, hint: Node | None, parts: list[Node]) -> tuple[Any, Any]:
        """Run the strategy."""
        draw, is_stateful = self._shape
        if draw is None:
            draws.reject()
        if is_stateful:
            draws.effects += 1
        draws.commit()
        outer = draws.hints, draws.drawn
        draws.hints = iter(hint.parts) if hint else NO_HINTS
        draws.drawn = parts
        try:
            return None, draw(draws.data)
        finally:
            draws.hints, draws.drawn = outer


BY_SHAPE: Final[dict[type, type[Compound]]] = {
    strategies.Bundled: BundleDrawer,
    strategies.Collection: CollectionDrawer,
    strategies.Derived: DerivedDrawer,
    strategies.Leaf: LeafDrawer,
    strategies.Level: LevelDrawer,
    strategies.OneOf: OneOfDrawer,
    strategies.Opaque: OpaqueDrawer,
    strategies.Product: ProductDrawer,
    strategies.Recursion: RecursionDrawer,
    strategies.Sampled: SampledDrawer,
}
