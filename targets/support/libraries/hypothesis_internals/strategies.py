"""Describes how Hypothesis's strategies draw, so that direct execution can do the same."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple

from hypothesis.strategies import SearchStrategy

from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import unwrap_strategies

Function = Callable[..., Any]
_PRIMITIVE: Final = frozenset(
    {
        "BooleansStrategy",
        "BytesStrategy",
        "FloatStrategy",
        "IntegersStrategy",
        "OneCharStringStrategy",
    }
)
_STATEFUL: Final = frozenset(
    {
        "DataStrategy",
        "FunctionStrategy",
        "RandomModule",
        "RandomStrategy",
        "RunnerStrategy",
        "SharedStrategy",
    }
)


class Primitive(NamedTuple):
    """A strategy whose `draw` returns the result of one call, such as `data.draw_integer`."""

    draw: Function


class Sampled(NamedTuple):
    """A strategy that draws an index. A constant draws nothing."""

    elements: Sequence[Any]
    is_constant: bool = False


class OneOf(NamedTuple):
    """A strategy that draws an index, and then from that alternative."""

    alternatives: Sequence[Any]


class Level(NamedTuple):
    """The `one_of` of a recursive strategy: a leaf, and then the branches for each depth limit."""

    alternatives: Sequence[Any]


class Product(NamedTuple):
    """A strategy that passes its parts to a function, the last ones by name, or makes a tuple."""

    parts: Sequence[Any]
    function: Function | None = None
    names: Sequence[str] = ()


class Derived(NamedTuple):
    """A strategy that filters or maps the values of another."""

    inner: Any
    conditions: Sequence[Function] = ()
    function: Function | None = None


class Collection(NamedTuple):
    """A strategy for lists, or for text that is joined from a list."""

    item: Any
    least: int
    most: float
    average: float
    keys: Sequence[Function] = ()
    """The functions whose results differ between any two items."""
    suffix: Any = None
    """The strategy for a tuple that is drawn after each item, such as a dictionary's value."""
    is_text: bool = False


class Recursion(NamedTuple):
    """A strategy that limits the number of draws from its `Leaf`."""

    inner: Any
    least: int
    most: int
    branches: int
    """The number of alternatives that one application of `extend` has."""


class Leaf(NamedTuple):
    """The strategy whose draws a `Recursion` counts."""

    inner: Any


class Bundled(NamedTuple):
    """A strategy that draws an index from the end of a state machine's bundle."""

    name: str
    consumes: bool
    gives_reference: bool


class Opaque(NamedTuple):
    """Any other strategy, whose own code has to run."""

    draw: Function | None
    """The function that draws from a test case, or None if the strategy has no values."""
    is_stateful: bool = False
    """Whether the value depends on more than the strategy's own choices."""


def unwrapped(strategy: Any) -> Any:
    """Validate a strategy, and return it without its lazy wrappers."""
    strategy.validate()
    return unwrap_strategies(strategy)  # type: ignore[no-untyped-call]  # it has no hints


def shape_of(strategy: Any) -> tuple[Any, ...]:
    """Return the description of an unwrapped strategy."""
    if strategy.is_empty:
        return Opaque(None)
    name = _class_name(strategy)
    if name in _PRIMITIVE or (name == "TextStrategy" and _is_of_characters(strategy)):
        return Primitive(strategy.do_draw)
    shape = _selection(strategy, name) or _combination(strategy, name)
    return shape or _collection(strategy, name) or Opaque(strategy.do_draw, name in _STATEFUL)


def _class_name(strategy: Any) -> str:
    kind = type(strategy)
    return kind.__name__ if kind.__module__.startswith("hypothesis.") else ""


def _is_of_characters(text: Any) -> bool:
    return _class_name(unwrapped(text.element_strategy)) == "OneCharStringStrategy"


def _selection(strategy: Any, name: str) -> Sampled | OneOf | Level | Bundled | None:
    is_plain = getattr(strategy, "_transformations", None) == ()
    if name in ("SampledFromStrategy", "JustStrategy") and is_plain:
        return Sampled(strategy.elements, is_constant=name == "JustStrategy")
    if name == "Bundle" and is_plain:
        return Bundled(strategy.name, strategy.consume, strategy.draw_references)
    if name == "OneOfStrategy":
        alternatives = strategy.element_strategies
        # Whether a single alternative draws an index depends on the release.
        if len(alternatives) > 1 and not any(map(_may_become_empty, alternatives)):
            is_level = _class_name(alternatives[0]) == "LimitedStrategy"
            return Level(alternatives) if is_level else OneOf(alternatives)
    return None


def _may_become_empty(strategy: Any) -> bool:
    return type(strategy).is_currently_empty is not SearchStrategy.is_currently_empty


def _combination(strategy: Any, name: str) -> Product | Derived | Recursion | Leaf | None:
    match name:
        case "TupleStrategy":
            return Product(strategy.element_strategies)
        case "BuildsStrategy":
            parts = (*strategy.args, *strategy.kwargs.values())
            return Product(parts, strategy.target, tuple(strategy.kwargs))
        case "MappedStrategy":
            return Derived(strategy.mapped_strategy, function=strategy.pack)
        case "FilteredStrategy":
            return Derived(strategy.filtered_strategy, strategy.flat_conditions)
        case "RecursiveStrategy":
            least = getattr(strategy, "min_leaves", None) or 0
            inner, most = strategy.strategy, strategy.max_leaves
            branches = len(inner.original_strategies[-1].branches)
            return Recursion(inner, least, most, max(branches, 1))
        case "LimitedStrategy":
            return Leaf(strategy.base_strategy)
    return None


def _collection(strategy: Any, name: str) -> Collection | None:
    if name not in ("ListStrategy", "TextStrategy", "UniqueListStrategy"):
        return None
    if strategy.element_strategy.is_empty:
        return None
    return Collection(
        strategy.element_strategy,
        strategy.min_size,
        float("inf") if strategy.max_size is None else strategy.max_size,
        strategy.average_size,
        getattr(strategy, "keys", ()),
        getattr(strategy, "tuple_suffixes", None),
        is_text=name == "TextStrategy",
    )
