"""The properties that a program can check, each as further steps and one comparison."""

from __future__ import annotations

import copy
import functools
import pickle
from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    DICT,
    FILE,
    GET,
    MAKE,
    METHOD,
    REF,
    Property,
    Step,
    Value,
    tag_of,
    within,
)

ROUND_TRIP = "round-trip"
REWRITE = "rewrite"
INVERSE = "inverse"
REREAD = "reread"
READABLE: Final = "readable"
OF_WRITERS: Final = (ROUND_TRIP, REWRITE, READABLE)
"""The properties of a writer and a reader, from the strongest to the weakest."""
IDEMPOTENCE = "idempotence"
COMMUTATIVITY = "commutativity"
ASSOCIATIVITY = "associativity"
CONTENTS = "contents"
RESULT = "result"
EQUALITY = "equality"
EQUAL_HASHES = "equal-hashes"
ORDER = "order"
ARGUMENTS: Final = "arguments"
OF_OBJECTS: Final = {
    "copy": ("copy.copy({0})", "{0}"),
    "copy-method": ("{0}.copy()", "{0}"),
    "deepcopy": ("copy.deepcopy({0})", "{0}"),
    "pickle": ("pickle.loads(pickle.dumps({0}))", "{0}"),
    "copied-text": ("str(copy.deepcopy({0}))", "str({0})"),
    "pickled-text": ("str(pickle.loads(pickle.dumps({0})))", "str({0})"),
    "hash": ("hash(copy.deepcopy({0}))", "hash({0})"),
    "len": ("len({0})", "len([item for item in {0}])"),
    "in": ("[item for item in list({0}) if item not in {0}]", "[]"),
    "reversed": ("list(reversed({0}))", "list({0})[::-1]"),
    "indexes": ("[{0}[index] for index in range(len({0}))]", "list({0})"),
}
"""The two sides of each property that needs only one object."""
ITERATING: Final = ("len", "in", "reversed", "indexes")
MISFITS: Final = (LookupError, TypeError, ValueError)
_OF_PAIRS: Final = {
    EQUALITY: ("({0} == {1}, {0} != {1})", "({1} == {0}, not {0} == {1})"),
    EQUAL_HASHES: ("{0} != {1} or hash({0}) == hash({1})", "True"),
    ORDER: ("({0} < {1}, {0} <= {1})", "({1} > {0}, {0} < {1} or {0} == {1})"),
}
OF_DATA_MODEL: Final = (*OF_OBJECTS, *_OF_PAIRS)
"""The properties that Python expects of any class with the special methods concerned."""
_TITLES: Final = {
    "copy": "a copy of {0} equals the original",
    "copy-method": "{0}.copy() equals the original",
    "deepcopy": "a deep copy of {0} equals the original",
    "pickle": "{0} survives pickling",
    "copied-text": "a deep copy of {0} has the same text",
    "pickled-text": "{0} has the same text after pickling",
    "hash": "a copy of {0} has the same hash",
    "len": "the length of {0} is the number of its items",
    "in": "{0} contains each of its items",
    "reversed": "reversing {0} gives its items backwards",
    "indexes": "indexing {0} gives its items",
    EQUALITY: "== is symmetric, and != is its opposite, for {0}",
    EQUAL_HASHES: "equal objects have equal hashes, for {0}",
    ORDER: "<, <=, > and == agree with each other, for {0}",
    ARGUMENTS: "{0} leaves its arguments unchanged",
    ROUND_TRIP: "{2} restores a value from {1}",
    REWRITE: "{2} reads what {1} wrote, and it is written alike",
    READABLE: "{2} accepts what {1} writes",
    INVERSE: "{1} undoes {0}",
    REREAD: "{0} reads back its result from {1}",
    IDEMPOTENCE: "{0} leaves its own result unchanged",
    COMMUTATIVITY: "{0} is commutative",
    ASSOCIATIVITY: "{0} is associative",
    CONTENTS: "{0} changes the items as {1} does",
    RESULT: "{0} returns what {1} returns",
}
_NAMES: Final = {"copy": copy, "pickle": pickle}


class Claim(NamedTuple):
    """All steps of a program with a property, and the two expressions that must then be equal."""

    steps: Sequence[Step]
    strict_from: int
    """The index of the first step that must not reject its input."""
    operands: Sequence[Value]
    sides: tuple[str, str] = ("{0}", "{1}")
    instance: int | None = None
    """The step whose result must be of the property's class."""


def title(prop: Property) -> str:
    """Return the property as a sentence without a capital letter."""
    return _TITLES[prop.kind].format(*map(short, (prop.subject, *prop.partners)))


def is_kind(name: str) -> bool:
    """Return whether there is a kind of property with this name."""
    return name in _TITLES


def label(prop: Property) -> str:
    """Return the name by which the settings reject a property."""
    return " ".join((prop.kind, *map(short, (prop.subject, *prop.partners))))


def family(prop: Property) -> tuple[str, ...]:
    """Return a key that is equal for the properties which one bug usually breaks together."""
    if prop.kind in ITERATING:
        return prop.subject, "len"
    if prop.kind in OF_OBJECTS:
        return prop.subject, "copy"
    if prop.kind == READABLE:
        return prop.subject, READABLE, str(len(prop.partners))
    if prop.kind in OF_WRITERS:
        return prop.subject, ROUND_TRIP, str(len(prop.partners))
    return prop.kind, prop.subject


def short(name: str) -> str:
    """Return the name of a callable without its module, and without a mark for its kind."""
    return name.rpartition(":")[2].removesuffix("?")


@functools.cache
def evaluator(sides: tuple[str, str]) -> Callable[..., tuple[Any, Any]]:
    """Return a function of the operands that computes both sides."""
    source = f"lambda a, b=None: ({sides[0]}, {sides[1]})".format("a", "b")
    compute: Callable[..., tuple[Any, Any]] = eval(source, {"__name__": __name__, **_NAMES})
    return compute


def claim_of(steps: Sequence[Step], prop: Property) -> Claim:
    """Return the claim of a property. Raise one of `MISFITS` if it does not fit the steps."""
    end = len(steps)
    if prop.kind in OF_OBJECTS or prop.kind in OF_WRITERS:
        index = end - 1 if prop.is_of_result else _first_object(steps[-1])
        if prop.kind in OF_OBJECTS:
            return Claim(steps, end, [[REF, index]], OF_OBJECTS[prop.kind], index)
        return _of_writer(steps, prop, index)
    if prop.kind in _OF_PAIRS:
        first, second = steps[-1].arguments[:2]
        return Claim(steps, end, [first, second], _OF_PAIRS[prop.kind])
    if steps[-1].name != prop.subject:
        raise LookupError(prop.subject)
    return _OF_CALLS[prop.kind](steps, prop)


def _first_object(step: Step) -> int:
    """Return the index of the step whose result is the first argument of another."""
    if tag_of(step.arguments[0]) != REF:
        raise TypeError("shrinking has replaced the object with a literal")
    return int(step.arguments[0][1])


def _applied(name: str, value: Value, keywords: Sequence[tuple[str, Value]] = ()) -> Step:
    """Return the step that passes a value to a partner. A name with `.` in front is a member."""
    if not name.startswith("."):
        kind = CALL
    elif name.endswith("?"):
        kind = GET
    else:
        kind = METHOD
    return Step(kind, name.strip(".?"), [value], dict(keywords))


def _passed_on(step: Step, shared: Sequence[str]) -> list[tuple[str, Value]]:
    """Return the options of a step that its partner takes, too. Each is given as `NAME=INDEX`."""
    slots = dict(step.slots())
    options = []
    for option in shared:
        name, _, index = option.partition("=")
        for slot in (name, int(index)):
            if slot in slots:
                options.append((name, slots[slot]))
    return options


def _of_writer(steps: Sequence[Step], prop: Property, index: int) -> Claim:
    """Return the claim that an object survives being written and read.

    If the last step is the writer, its further arguments are used.
    """
    writer, reader, *shared = prop.partners
    write = _applied(writer, [REF, index])
    if steps[-1].name == write.name:
        write = steps[-1]
        index = _first_object(steps[-1])
        steps = steps[:-1]
    end = len(steps)
    more = [write, _applied(reader, [REF, end], _passed_on(write, shared))]
    if prop.kind == READABLE:
        return Claim([*steps, *more], end + 1, [[REF, end + 1]], ("{0} is not None", "True"), index)
    if prop.kind == ROUND_TRIP:
        return Claim([*steps, *more], end + 1, [[REF, end + 1], [REF, index]], instance=index)
    more.append(write.with_slot(0, [REF, end + 1]))
    return Claim([*steps, *more], end + 1, [[REF, end + 2], [REF, end]], instance=index)


def _inverse(steps: Sequence[Step], prop: Property) -> Claim:
    last = steps[-1]
    end = len(steps)
    options = _passed_on(last, prop.partners[1:])
    if len(last.arguments) + len(last.keywords) != 1 + len(options):
        raise LookupError("an option may change what the inverse has to do")
    back = _applied(prop.partners[0], [REF, end - 1], options)
    if prop.kind == INVERSE:
        return Claim([*steps, back], end, [[REF, end], last.arguments[0]])
    again = last.with_slot(0, [REF, end])
    return Claim([*steps, back, again], end, [[REF, end + 1], [REF, end - 1]])


def _idempotence(steps: Sequence[Step], _property: Property) -> Claim:
    last = steps[-1]
    end = len(steps)
    # A method without arguments is applied to its result, and another one to its first argument.
    slot = 0
    if last.kind == METHOD and len(last.arguments) > 1:
        slot = 1
    if not last.arguments:
        raise IndexError("the call has no argument that its result could replace")
    return Claim([*steps, last.with_slot(slot, [REF, end - 1])], end, [[REF, end], [REF, end - 1]])


def _arguments(steps: Sequence[Step], _property: Property) -> Claim:
    """Return the claim that a call does not change the first container that it takes."""
    *earlier, last = steps
    containers = [
        (slot, value) for slot, value in last.slots() if tag_of(value) in ("list", "set", DICT)
    ]
    slot, value = containers[0]
    if any(tag_of(part) in (REF, MAKE, FILE) for _, part in within(value)):
        raise LookupError("such items need not equal their copies")
    end = len(earlier)
    made = Step(CALL, f"builtins:{value[0]}", [value])
    return Claim([*earlier, made, last.with_slot(slot, [REF, end])], end + 2, [[REF, end], value])


def _operator(steps: Sequence[Step], prop: Property) -> Claim:
    last = steps[-1]
    end = len(steps)
    left, right = last.arguments
    if right[0] != REF:
        raise LookupError("the operands are of different types")

    def applied(*operands: Value) -> Step:
        return last._replace(arguments=operands)

    if prop.kind == COMMUTATIVITY:
        return Claim([*steps, applied(right, left)], end + 1, [[REF, end - 1], [REF, end]])
    more = [applied([REF, end - 1], right), applied(right, right), applied(left, [REF, end + 1])]
    return Claim([*steps, *more], end + 3, [[REF, end], [REF, end + 2]])


def _model(steps: Sequence[Step], prop: Property) -> Claim:
    """Return the claim that a call does to an object what it does to a standard container."""
    *earlier, last = steps
    end = len(earlier)
    model = prop.partners[0]
    modelled = last.with_slot(0, [REF, end])._replace(name=f"{model}.{last.attribute}")
    all_steps = [*earlier, Step(CALL, model, last.arguments[:1]), modelled, last]
    plain = short(model)
    if prop.kind == CONTENTS:
        sides = (f"{plain}({{0}})", "{1}")
        return Claim(all_steps, end + 2, [last.arguments[0], [REF, end]], sides)
    is_slice = any(
        type(value) is list and value[:2] == [MAKE, "builtins:slice"] for value in last.arguments
    )
    sides = ("{0}", "{1}")
    if is_slice or last.attribute in _MAKING_CONTAINERS:
        sides = (f"{plain}({{0}})", "{1}")
    return Claim(all_steps, end + 2, [[REF, end + 2], [REF, end + 1]], sides)


_MAKING_CONTAINERS: Final = frozenset((
    "__add__", "__mul__", "__or__", "__and__", "__sub__", "__xor__", "copy", "union",
    "intersection", "difference", "symmetric_difference",
))  # fmt: skip
_OF_CALLS: Final[dict[str, Callable[[Sequence[Step], Property], Claim]]] = {
    ARGUMENTS: _arguments,
    INVERSE: _inverse,
    REREAD: _inverse,
    IDEMPOTENCE: _idempotence,
    COMMUTATIVITY: _operator,
    ASSOCIATIVITY: _operator,
    CONTENTS: _model,
    RESULT: _model,
}
