"""Remembers how the package's objects were made, so that a call on them becomes a program."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import enum
import inspect
import itertools
import types
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs.api import Api
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    APPLY,
    CALL,
    GET,
    INHERITED,
    METHOD,
    NAME,
    REF,
    SET,
    SUBCLASS,
    Program,
    Step,
    Value,
    references,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording import substitutes
from fuzzfarm.targets.frontends.pyfunction.programs.recording.encoding import (
    UnrecordableError,
    encode,
)

MOST_STEPS: Final = 24
"""The length of a history from which on further changes of an object are not recorded."""
MOST_OBJECTS = 20_000
MOST_SEARCHED = 400
MOST_PARTS = 30
MOST_RECENT = 12
"""The numbers of a container's items, and of the latest results, in which an object is sought."""
THOROUGH_FACTOR: Final = 10
"""The multiple of the limits of that search for an edited test, whose calls matter most."""
_SEQUENCES: Final = (list, tuple, collections.deque)
_SCALARS: Final = (type(None), bool, int, float, str, bytes)


@dataclasses.dataclass(slots=True)
class _Origin:
    thing: Any
    index: int
    history: set[int]
    attributes: dict[str, Any]
    """The public attributes after the latest call, which show what a test has assigned since."""


class Histories:
    """All recorded steps. Their references are indexes into this one list."""

    def __init__(self, api: Api, is_thorough: Callable[[], bool]) -> None:
        self._api = api
        self._is_thorough = is_thorough
        self._steps: list[Step] = []
        self._needs: list[set[int]] = []
        self._origins: dict[int, _Origin] = {}
        self._recent: collections.deque[tuple[Any, int]] = collections.deque(
            maxlen=MOST_RECENT * THOROUGH_FACTOR
        )
        self._used: set[int] = set()
        self._subclasses: dict[type, Value | None] = {}
        self.class_bodies: dict[type, dict[str, Any]] = {}
        """The members of the tests' classes, as the package's metaclasses have received them."""
        self._constants = {
            id(thing): f"{home}:{name}"
            for home, module in api.modules[::-1]
            for name, thing in [*vars(module).items()]
            if api.is_own(type(thing)) and name[:1] != "_"
        }

    def add(self, kind: str, name: str, arguments: Any, keywords: dict[str, Any]) -> int:
        """Add the step for a call, and return its index. Raise UnrecordableError if it has none."""
        outer = self._used
        self._used = set()
        try:
            values = [encode(thing, self._value) for thing in arguments]
            named = {key: encode(thing, self._value) for key, thing in keywords.items()}
            if kind != CALL and values[0][0] not in (REF, NAME, SUBCLASS):
                raise UnrecordableError(name)
            if kind == INHERITED and values[0][0] != SUBCLASS:  # a call has returned the class
                if Step(kind, name).is_of_class:
                    kind = METHOD
                else:
                    kind, name = APPLY, f"{name}()"
            return self._append(Step(kind, name, values, named), self._used)
        finally:
            self._used = outer

    def program(self, index: int) -> Program:
        """Return the program that ends with a step."""
        return Program(self._steps).only(sorted(self._needs[index]))

    def returned(self, index: int, receiver: Any, result: Any) -> None:
        """Record the outcome of a step. `receiver` is None unless it called a method."""
        step = self._steps[index]
        origin = self._origins.get(id(receiver))
        if origin is not None:
            attributes = _attributes(receiver)
            has_changed = step.kind == SET or step.attribute.startswith(("pop", "__next", "read"))
            has_changed |= step.kind == METHOD and (result is None or result is receiver)
            has_changed |= any(
                value is not origin.attributes.get(k) for k, value in attributes.items()
            )
            if has_changed and len(origin.history) < MOST_STEPS:
                origin.history |= self._needs[index]
            origin.attributes = attributes
        if type(result) not in _SCALARS and (id(result) not in self._origins or step.kind == CALL):
            self._recent.append((result, index))
            self._remember(result, index)

    def items_of(self, index: int) -> list[Any]:
        """Return a list for the items of a step's generator, which a program turns into a list."""
        items: list[Any] = []
        self._recent.append((items, index))
        return items

    def _append(self, step: Step, used: set[int]) -> int:
        index = len(self._steps)
        self._steps.append(step)
        self._needs.append(
            {index}.union(used, *(self._needs[earlier] for earlier in references(step)))
        )
        return index

    def _remember(self, thing: Any, index: int) -> None:
        is_own = any(map(self._api.is_own, type(thing).__mro__))
        # A decorator returns a function or a class that no name stands for.
        is_code = inspect.isfunction(thing) or (
            isinstance(thing, type) and not substitutes.is_standard(thing)
        )
        if (is_own or (is_code and not self._api.name_of(thing))) and not isinstance(
            thing, enum.Enum
        ):
            if len(self._origins) > MOST_OBJECTS:
                self._origins = dict(list(self._origins.items())[MOST_OBJECTS // 2 :])
            history = set(self._needs[index])
            self._origins[id(thing)] = _Origin(thing, index, history, _attributes(thing))

    def _value(self, thing: Any) -> Value | None:
        """Return the value for a part or an object of the package, or for code of the tests."""
        kind = type(thing)
        if id(thing) not in self._origins:
            if name := self._api.name_of(thing) or self._constants.get(id(thing)):
                return [NAME, name]
            if isinstance(thing, type):
                return self._subclass(thing)
            if not (name := substitutes.base_name(kind, self._api)):
                return substitutes.callback_for(thing)
            if isinstance(thing, enum.Enum) and thing.name in kind.__members__:
                if not self._api.is_own(kind):
                    return None
                return [NAME, f"{name}.{thing.name}"]
            self._remember(thing, self._derived(thing, name))
        origin = self._origins.get(id(thing))
        if origin is None:
            return None
        self._add_assignments(origin)
        self._used |= origin.history
        return [REF, origin.index]

    def _subclass(self, kind: type) -> Value | None:
        if kind not in self._subclasses:
            self._subclasses[kind] = None  # a member may refer to its own class
            self._subclasses[kind] = substitutes.subclass_for(
                kind, self._api, lambda member: encode(member, self._value), self.class_bodies
            )
        return self._subclasses[kind]

    def _add_assignments(self, origin: _Origin) -> None:
        before = origin.attributes
        origin.attributes = _attributes(origin.thing)
        owner = substitutes.base_name(type(origin.thing), self._api)
        if owner is None or isinstance(origin.thing, type):
            return
        for name, value in origin.attributes.items():
            if value is not before.get(name) and len(origin.history) < MOST_STEPS:
                try:
                    index = self.add(SET, f"{owner}.{name}", (origin.thing, value), {})
                except UnrecordableError:
                    continue
                origin.history |= self._needs[index]

    def _derived(self, thing: Any, name: str) -> int:
        """Add the steps that lead to an object which no recorded call has returned."""
        trails: list[tuple[Any, int, tuple[tuple[str, Any], ...]]]
        factor = THOROUGH_FACTOR if self._is_thorough() else 1
        recent = itertools.islice(reversed(self._recent), factor * MOST_RECENT)
        trails = [(result, index, ()) for result, index in recent]
        seen = {id(result) for result, _, _ in trails}
        for found, index, trail in itertools.islice(trails, factor * MOST_SEARCHED):
            if found is thing:
                return self._followed(index, trail)
            for link, part in self._parts(found, factor * MOST_PARTS):
                if part is thing:
                    return self._followed(index, (*trail, link))
                if id(part) not in seen:  # the nodes of a tree often refer to their parents
                    seen.add(id(part))
                    trails.append((part, index, (*trail, link)))
        kind = type(thing)
        bases = itertools.dropwhile(lambda base: not self._api.name_of(base), kind.__mro__)
        maker: Any = next(base for base in bases if {"__init__", "__new__"} & vars(base).keys())
        if maker not in (object, list, dict):  # only the calls of these constructors cannot be seen
            raise UnrecordableError(name)
        arguments = []
        if maker is not object:
            arguments.append(maker(thing))
        if self._api.name_of(kind):
            return self.add(CALL, name, arguments, {})
        return self.add(INHERITED, name, [kind, *arguments], {})

    def _parts(self, thing: Any, most: int) -> Iterator[tuple[tuple[str, Any], Any]]:
        parts: list[tuple[tuple[str, Any], Any]] = []
        if isinstance(thing, _SEQUENCES):
            base: Any = next(kind for kind in _SEQUENCES if isinstance(thing, kind))
            items = itertools.islice(base.__iter__(thing), most)
            parts += [(("builtins:list.__getitem__", at), item) for at, item in enumerate(items)]
        elif isinstance(thing, dict):
            pairs = (
                pair
                for pair in itertools.islice(dict.items(thing), most)
                if type(pair[0]) in (str, int)
            )
            parts += [(("builtins:dict.__getitem__", key), value) for key, value in pairs]
        if owner := self._api.name_of(type(thing)):
            parts += [
                ((f"{owner}.{key}", None), value) for key, value in _attributes(thing).items()
            ]
        return (part for part in parts if type(part[1]) not in _SCALARS)

    def _followed(self, index: int, trail: tuple[tuple[str, Any], ...]) -> int:
        for name, key in trail:
            if key is None:
                step = Step(GET, name, [[REF, index]])
            else:
                step = Step(METHOD, name, [[REF, index], key])
            index = self._append(step, set())
        return index


def _attributes(thing: Any) -> dict[str, Any]:
    """Return the public attributes that an object stores, without running any of its code."""
    try:
        found = dict(object.__getattribute__(thing, "__dict__"))
    except AttributeError:
        found = {}
    for slot in _slots(type(thing)):
        with contextlib.suppress(AttributeError):  # it has no value yet
            found[slot.__name__] = slot.__get__(thing)
    return {key: value for key, value in found.items() if type(key) is str and key[:1] != "_"}


def _slots(kind: type) -> Iterator[types.MemberDescriptorType]:
    for base in kind.__mro__:
        members = vars(base)
        names = members.get("__slots__", ())
        for name in [names] if isinstance(names, str) else names:
            if type(members.get(name)) is types.MemberDescriptorType:
                yield members[name]
