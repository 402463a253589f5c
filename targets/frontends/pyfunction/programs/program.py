"""A program and its stored form, which is JSON.

Steps name their callables, so a stored program keeps its meaning when the package is edited.
Programs are never changed in place, because mutants share their steps and values.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.toolkit.doubts import HEAD

CALL, METHOD, GET, SET = "call", "method", "get", "set"
REF, NAME, MAKE, BYTES, FILE, DICT = "ref", "name", "make", "bytes", "file", "dict"
CALLBACK, SUBCLASS = "callback", "subclass"
SEQUENCES: Final = ("list", "tuple", "set", "frozenset")
FIRST_ITEM: Final = {**dict.fromkeys((*SEQUENCES, DICT), 1), MAKE: 2}
"""For each tag of a value that contains other values, the index of the first one."""
_FORMS: Final[dict[str, tuple[list[type], ...]]] = {
    REF: ([int],),
    NAME: ([str],),
    BYTES: ([str],),
    FILE: ([str, str], [str, type(None)]),
}

Value = Any
"""None, a boolean, a number or a string, or a list that begins with a tag; see `values`."""
Path = tuple[Any, ...]
"""The position of a value: a step's index, an argument's index or keyword, and further indexes."""


class Step(NamedTuple):
    """One call. Except with `CALL`, the first argument is the object that receives it."""

    kind: str
    name: str
    """The callable as `MODULE:QUALNAME`. That of a method or attribute includes its class."""
    arguments: Sequence[Value] = ()
    keywords: Mapping[str, Value] = {}

    @property
    def attribute(self) -> str:
        """The last part of the name."""
        return self.name.rpartition(":")[2].rpartition(".")[2]

    @property
    def key(self) -> str:
        """The name, with `=` for an assignment, which is another operation than reading."""
        return f"{self.name}=" if self.kind == SET else self.name

    def slots(self) -> Iterator[tuple[int | str, Value]]:
        """Yield each argument with its index or keyword."""
        yield from enumerate(self.arguments)
        yield from self.keywords.items()

    def with_slot(self, slot: int | str, value: Value) -> Step:
        """Return the step with another value for an argument."""
        if isinstance(slot, str):
            return self._replace(keywords={**self.keywords, slot: value})
        return self._replace(arguments=[*self.arguments[:slot], value, *self.arguments[slot + 1 :]])

    def without_slot(self, slot: int | str) -> Step:
        """Return the step without a keyword, or without the positional arguments from `slot` on."""
        if isinstance(slot, str):
            return self._replace(keywords={k: v for k, v in self.keywords.items() if k != slot})
        return self._replace(arguments=self.arguments[:slot])

    def renumbered(self, number: Callable[[int], int]) -> Step:
        """Return the step with other indexes in its references to earlier results."""
        arguments = [renumbered(it, number) for it in self.arguments]
        keywords = {key: renumbered(it, number) for key, it in self.keywords.items()}
        return Step(self.kind, self.name, arguments, keywords)


class Property(NamedTuple):
    """A property that is checked after the last step; see `properties`."""

    kind: str
    subject: str
    """The callable of the last step, or the class of the object that it returns or changes."""
    partners: Sequence[str] = ()
    is_of_result: bool = True
    """Whether that object is the last result, instead of the receiver of the last call."""
    evidence: str = ""
    cause: str = ""
    """The difference from an earlier violation of the same property, if there is one."""


class Program(NamedTuple):
    """The steps, and what the search knew about them when it reported their failure."""

    steps: Sequence[Step]
    prop: Property | None = None
    doubt: str = ""
    """The reason why a failure is only a possible bug, or "" for a likely one."""
    lazy: Mapping[str, str] = {}
    """The way in which the result of each callable was completed, if it had to be."""
    grounds: Mapping[str, Any] = {}
    """The rules that have ranked the failure, as the fields of `ranks.Grounds`."""

    def at(self, path: Path) -> Value:
        """Return the value at a position."""
        step = self.steps[path[0]]
        value = step.keywords[path[1]] if isinstance(path[1], str) else step.arguments[path[1]]
        for index in path[2:]:
            value = value[index]
        return value

    def with_value(self, path: Path, value: Value) -> Program:
        """Return the program with another value at a position."""
        while len(path) > 2:
            outer = self.at(path[:-1])
            value, path = [*outer[: path[-1]], value, *outer[path[-1] + 1 :]], path[:-1]
        return self.with_step(path[0], self.steps[path[0]].with_slot(path[1], value))

    def with_step(self, index: int, step: Step) -> Program:
        """Return the program with one step replaced."""
        return Program([*self.steps[:index], step, *self.steps[index + 1 :]], self.prop)

    def values(self) -> Iterator[tuple[Path, Value]]:
        """Yield every value with its position, the outer ones first."""
        for index, step in enumerate(self.steps):
            for slot, value in step.slots():
                yield from within(value, (index, slot))

    def inserted(self, index: int, steps: Sequence[Step]) -> Program:
        """Return the program with steps at an index. They refer to results by the new indexes."""
        count = len(steps)
        later = (it.renumbered(lambda n: n + count * (n >= index)) for it in self.steps[index:])
        return Program([*self.steps[:index], *steps, *later], self.prop)

    def only(self, indexes: Sequence[int]) -> Program:
        """Return the program with only these steps. Raise KeyError if they need another one."""
        numbers = {old: new for new, old in enumerate(indexes)}
        return Program(
            [self.steps[it].renumbered(numbers.__getitem__) for it in indexes], self.prop
        )

    def needed_for(self, *indexes: int) -> list[int]:
        """Return these steps, and those that make or may change the results which they use."""
        needed = set(indexes)
        for _ in range(2):  # a step that changes a needed object has needs of its own
            for index in range(max(indexes), -1, -1):
                step = self.steps[index]
                used = references(step)
                if index in needed or (
                    step.kind in (METHOD, SET) and used[:1] and used[0] in needed
                ):
                    needed.update((index, *used))
        for index in range(max(indexes), -1, -1):
            needed.update(references(self.steps[index]) if index in needed else ())
        return sorted(needed)


def tag_of(value: Value) -> str:
    """Return the tag of a value, or "" for None, a boolean, a number or a string."""
    return value[0] if type(value) is list else ""


def within(value: Value, path: Path = ()) -> Iterator[tuple[Path, Value]]:
    """Yield a value and all values inside it, with their positions."""
    yield path, value
    if type(value) is list and value[0] in FIRST_ITEM:
        for index in range(FIRST_ITEM[value[0]], len(value)):
            yield from within(value[index], (*path, index))


def renumbered(value: Value, number: Callable[[int], int]) -> Value:
    """Return a value with other indexes in its references."""
    if type(value) is not list:
        return value
    if value[0] == REF:
        return [REF, number(value[1])]
    return [renumbered(it, number) for it in value] if value[0] in FIRST_ITEM else value


def references(step: Step) -> list[int]:
    """Return the indexes of the steps whose results a step uses, the receiver's first."""
    values = (it for _, value in step.slots() if type(value) is list for _, it in within(value))
    return [it[1] for it in values if type(it) is list and it[0] == REF]


def uses_stand_in(program: Program) -> bool:
    """Return whether a program has a generated callback or subclass in place of a user's code."""
    return any(tag_of(value) in (CALLBACK, SUBCLASS) for _, value in program.values())


def shifted(steps: Sequence[Step], offset: int) -> list[Step]:
    """Return the steps of a program for use after `offset` other steps."""
    return [it.renumbered(offset.__add__) for it in steps] if offset else list(steps)


_encode: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode
_decode: Final = json.JSONDecoder().decode


def encoded(value: object) -> bytes:
    """Return JSON data as it appears in a stored program."""
    return _encode(value).encode(errors="surrogatepass")


def dumps(program: Program) -> bytes:
    """Return the stored form of a program."""
    record: dict[str, object] = {"program": 1, "steps": program.steps}
    if program.prop:
        record["law"] = program.prop
    if program.doubt:
        record["doubt"] = program.doubt
    if program.lazy:
        record["lazy"] = program.lazy
    if program.grounds:
        record["grounds"] = program.grounds
    return encoded(record)


def _is_step(step: Step) -> bool:
    """Return whether a step has the right form. A corpus may have been edited or damaged."""
    kinds = (type(step.name), type(step.arguments), type(step.keywords))
    if kinds != (str, list, dict) or not (step.kind == CALL or step.arguments):
        return False
    given = (*step.arguments, *step.keywords.values())
    return all(_is_value(it) for it in given if type(it) in (list, dict))


def _is_value(value: Value) -> bool:
    if type(value) is not list or not value:
        return False
    if (first := FIRST_ITEM.get(value[0])) is not None:
        inner = (it for it in value[first:] if type(it) in (list, dict))
        return all(type(it) is str for it in value[:first]) and all(map(_is_value, inner))
    return [*map(type, value[1:])] in _FORMS.get(value[0], ())


def loads(data: bytes) -> Program | None:
    """Return the program in a stored input, or None if it holds none."""
    if not data.startswith(HEAD):
        return None
    try:
        record = _decode(data.decode(errors="surrogatepass"))
        steps = [Step(*it) for it in record["steps"]]
        if not all(map(_is_step, steps)):
            return None
        if len(record) == 2:
            return Program(steps) if steps else None
        prop = Property(*record["law"]) if "law" in record else None
        doubt, lazy = str(record.get("doubt", "")), dict(record.get("lazy", {}))
        return Program(steps, prop, doubt, lazy, dict(record.get("grounds", {}))) if steps else None
    except (ValueError, TypeError, KeyError, RecursionError):
        return None
