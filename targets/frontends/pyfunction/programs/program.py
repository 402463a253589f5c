"""A program and its stored form, which is JSON.

Steps name their callables, so a stored program keeps its meaning when the package is edited.
Programs are never changed in place, because mutants share their steps and values.
"""

from __future__ import annotations

import json
import keyword
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.programs import callbacks
from fuzzfarm.targets.frontends.pyfunction.programs.operators import COPIERS, SPECIAL
from fuzzfarm.targets.toolkit.doubts import HEAD

CALL, METHOD, GET, SET = "call", "method", "get", "set"
INHERITED: Final = "inherited"
"""The kind of step that calls a constructor or a class method on a subclass, its first argument."""
APPLY: Final = "apply"
"""The kind of step that calls an earlier result. Its name is that of the earlier step, and `()`."""
COPY: Final = "copy"
"""The kind of step that copies an earlier result. Its name ends with a key of `COPIERS`."""
REF, NAME, MAKE, BYTES, FILE, DICT = "ref", "name", "make", "bytes", "file", "dict"
CALLBACK, SUBCLASS = "callback", "subclass"
SEQUENCES: Final = ("list", "tuple", "set", "frozenset")
FIRST_ITEM: Final = {**dict.fromkeys((*SEQUENCES, DICT), 1), MAKE: 2, CALLBACK: 2, SUBCLASS: 3}
"""For each tag of a value that contains other values, the index of the first one."""
_FORMS: Final[dict[str, tuple[list[type], ...]]] = {
    REF: ([int],),
    NAME: ([str],),
    BYTES: ([str],),
    FILE: ([str, str], [str, type(None)]),
}
_OVERRIDABLE: Final = SPECIAL | {"__init__", "__exit__", "__missing__", "__annotations__"}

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

    @property
    def is_of_class(self) -> bool:
        """Whether the name is that of a member of a class."""
        return "." in self.name.partition(":")[2]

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
        arguments = [renumbered(value, number) for value in self.arguments]
        keywords = {key: renumbered(value, number) for key, value in self.keywords.items()}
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

        def moved(old: int) -> int:
            return old + len(steps) if old >= index else old

        later = (step.renumbered(moved) for step in self.steps[index:])
        return Program([*self.steps[:index], *steps, *later], self.prop)

    def only(self, indexes: Sequence[int]) -> Program:
        """Return the program with only these steps. Raise KeyError if they need another one."""
        numbers = {old: new for new, old in enumerate(indexes)}
        return Program(
            [self.steps[index].renumbered(numbers.__getitem__) for index in indexes], self.prop
        )

    def needed_for(self, *indexes: int) -> list[int]:
        """Return these steps, and those that make or may change the results which they use."""
        needed = set(indexes)
        for _ in range(2):  # a step that changes a needed object has needs of its own
            for index in range(max(indexes), -1, -1):
                step = self.steps[index]
                used = references(step)
                # A copy may share its parts with the original.
                may_change = step.kind in (METHOD, SET, APPLY, COPY)
                if index in needed or (may_change and used and used[0] in needed):
                    needed.update((index, *used))
        for index in range(max(indexes), -1, -1):
            if index in needed:
                needed.update(references(self.steps[index]))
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
    return [renumbered(item, number) for item in value] if value[0] in FIRST_ITEM else value


def references(step: Step) -> list[int]:
    """Return the indexes of the steps whose results a step uses, the receiver's first."""
    values = (part for _, value in step.slots() if type(value) is list for _, part in within(value))
    return [part[1] for part in values if type(part) is list and part[0] == REF]


def uses_stand_in(program: Program) -> bool:
    """Return whether a program has a generated callback or subclass in place of a user's code."""
    return any(tag_of(value) in (CALLBACK, SUBCLASS) for _, value in program.values())


def shifted(steps: Sequence[Step], offset: int) -> list[Step]:
    """Return the steps of a program for use after `offset` other steps."""
    if not offset:
        return list(steps)
    return [step.renumbered(offset.__add__) for step in steps]


def subclass_of(base: str, members: Mapping[str, Value]) -> Value:
    """Return the value for a subclass of `MODULE:QUALNAME` with some methods and attributes."""
    return [SUBCLASS, base, " ".join(members), *members.values()]


def members_of(subclass: Value) -> dict[str, Value]:
    """Return the methods and attributes in the value for a subclass."""
    return dict(zip(subclass[2].split(), subclass[3:], strict=True))


def is_overridable(name: str) -> bool:
    """Return whether a subclass may define a name. It has no say in how it is pickled."""
    if name.startswith("__"):
        return name in _OVERRIDABLE
    return name.isidentifier() and not keyword.iskeyword(name)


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
    if not _are_values((*step.arguments, *step.keywords.values())):
        return False
    if step.kind == INHERITED:
        return tag_of(step.arguments[0]) == SUBCLASS
    if step.kind == APPLY:
        return tag_of(step.arguments[0]) == REF
    if step.kind == COPY:
        return step.attribute in COPIERS and len(step.arguments) == 1 and not step.keywords
    return True


def _are_values(values: Sequence[Value]) -> bool:
    return all(_is_value(value) for value in values if type(value) in (list, dict))


def _is_value(value: Value) -> bool:
    if type(value) is not list or not value:
        return False
    tag = value[0]
    first = FIRST_ITEM.get(tag)
    if first is None:
        return [*map(type, value[1:])] in _FORMS.get(tag, ())
    if [*map(type, value[:first])] != [str] * first or not _are_values(value[first:]):
        return False
    if tag == CALLBACK:
        if value[1] == callbacks.CONSTANT:
            return len(value) == 3
        return value[1] in callbacks.SOURCES and len(value) == 2
    if tag == SUBCLASS:
        names, qualname = value[2].split(), value[1].partition(":")[2]
        is_class = all(part.isidentifier() for part in qualname.split("."))
        return is_class and len(names) == len(value[first:]) and all(map(is_overridable, names))
    return True


def loads(data: bytes) -> Program | None:
    """Return the program in a stored input, or None if it holds none."""
    if not data.startswith(HEAD):
        return None
    try:
        record = _decode(data.decode(errors="surrogatepass"))
        steps = [Step(*fields) for fields in record["steps"]]
        if not (steps and all(map(_is_step, steps))):
            return None
        if len(record) == 2:
            return Program(steps)
        prop = None
        if "law" in record:
            prop = Property(*record["law"])
        doubt, lazy = str(record.get("doubt", "")), dict(record.get("lazy", {}))
        return Program(steps, prop, doubt, lazy, dict(record.get("grounds", {})))
    except (ValueError, TypeError, KeyError, RecursionError):
        return None
