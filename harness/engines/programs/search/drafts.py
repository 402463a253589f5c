"""Generates calls and their arguments, with the steps that make the objects among them."""

from __future__ import annotations

import abc
import collections.abc
import enum
import itertools
import random
import re
import types
import typing
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.programs.model import sites
from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable, Sample
from fuzzfarm.harness.engines.programs.model.sites import ITEM, KEY, VALUE, File, Site
from fuzzfarm.harness.engines.programs.search.scalars import Scalars
from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.contents import Form, bytes_of
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    DICT,
    FILE,
    MAKE,
    NAME,
    REF,
    Step,
    Value,
    shifted,
    within,
)
from fuzzfarm.targets.frontends.pyfunction.programs.values import STANDARD, of_bytes

MOST_STEPS, MOST_DEPTH = 32, 5
_DATA: Final = (int, int, str, str, str, float, bool, types.NoneType, list, dict)
_GUESSES: Final = (str, str, int, int, bytes, list, dict, float, tuple, bool, File)
_NUMBER_NAME: Final = re.compile(
    r"[ijnk]|(\w+_)?(index|idx|pos|position|count|size|maxsize|len|length|offset|start|stop|"
    r"end|num|number|amount|capacity|limit|width|depth)"
)
_FUNCTIONS: Final = ("str", "repr", "len", "abs", "bool", "int", "list", "str.lower")
_WRAPPED: Final = {
    Form.BYTEARRAY: "builtins:bytearray",
    Form.MEMORYVIEW: "builtins:memoryview",
    Form.BINARY_FILE: "io:BytesIO",
}


class NoValueError(Exception):
    """No value can be generated for a parameter."""


class Draft:
    """The beginning of a program, to which calls are added."""

    def __init__(
        self,
        knowledge: Knowledge,
        scalars: Scalars,
        rng: random.Random,
        start: Sample | None = None,
    ) -> None:
        self._knowledge, self._scalars, self._rng = knowledge, scalars, rng
        self.steps: list[Step] = [*start.program.steps] if start else []
        self.kinds: list[type] = [*start.kinds[: len(self.steps)]] if start else []
        self.others: Sequence[Step] = ()
        """The steps of the program that is being changed, whose values new calls may repeat."""
        self._depth = 0

    def call(self, known: KnownCallable, given: dict[int | str, Value] | None = None) -> Value:
        """Add a call, and return the reference to its result. Raise NoValueError if that fails."""
        member, signature, rng, given = known.member, known.signature, self._rng, given or {}
        if len(self.steps) > MOST_STEPS or member.name in self._knowledge.left_out:
            raise NoValueError(member.name)
        arguments = (
            [given[0] if 0 in given else self.instance(member.owner)] if known.offset else []
        )
        count = sum(it in signature.required for it in signature.positional)
        count = max((count, *(it + 1 - known.offset for it in given if isinstance(it, int))))
        if signature.is_hidden or signature.rest or (signature.positional and not count):
            count += rng.choice((0, 1, 1, 2) if signature.rest else (0, 1))
        for slot in range(known.offset, known.offset + count):
            arguments.append(given[slot] if slot in given else self.value(known.site(slot)))
        keywords = {key: it for key, it in given.items() if isinstance(key, str)}
        options = signature.options(count)
        wanted = [it for it in signature.required if it not in signature.positional]
        while options and rng.random() < 0.3:
            wanted.append(rng.choice(options))
        keywords = {it.name: self.value(it) for it in wanted} | keywords
        self.steps.append(Step(member.kind, member.name, arguments, keywords))
        made = member.function if isinstance(member.function, type) else object
        self.kinds.append(next(iter(known.returns), made))
        return [REF, len(self.steps) - 1]

    def instance(self, kind: Any) -> Value:
        """Return an object of a class of the package, which may be one that the draft has."""
        rng, knowledge = self._rng, self._knowledge
        present = [index for index, it in enumerate(self.kinds) if it is kind]
        if present and rng.random() < 0.4:
            return [REF, rng.choice(present)]
        is_made = (name := knowledge.api.name_of(kind)) is not None
        knowledge.api.add(name, kind) if name else None
        constructor = knowledge.api.members.get(name or "") if is_made else None
        kinds = (
            [kind]
            if kind in knowledge.makers
            else [it for it in knowledge.makers if _is_a(it, kind)]
        )
        if kinds and (constructor is None or rng.random() < 0.85):
            sample, index = rng.choice(knowledge.makers[rng.choice(kinds)])
            offset = len(self.steps)
            self.steps += shifted(sample.program.steps, offset)
            self.kinds += sample.kinds[: len(sample.program.steps)]
            return [REF, offset + index]
        if constructor is None and (others := _subclasses(kind, knowledge)):
            return self.instance(rng.choice(others))
        if constructor is None or self._depth > MOST_DEPTH:
            raise NoValueError(name)
        return self.call(knowledge.of_member(constructor))

    def value(self, site: Site) -> Value:
        """Return a value for a site: one that a test passes, or one that fits what is known."""
        self._depth += 1
        try:
            return site.limited(self._value(site))
        finally:
            self._depth -= 1

    def _value(self, site: Site) -> Value:
        rng, way = self._rng, self._rng.random()
        if self._depth > 2 * MOST_DEPTH:
            raise NoValueError(site.name)
        if self.others and rng.random() < 0.3 and (present := self._present(site)):
            return rng.choice(present)
        if (listed := site.values + site.words) and (way < 0.45 or (site.is_option and way < 0.9)):
            return rng.choice(listed)
        if (
            site.takes_file
            and (way < 0.9 or {*site.kinds} == {File})
            and (site.takes(str, "") or site.is_unknown)
        ):
            return self._of_hint(File, site)
        if site.kinds and way < 0.8:
            return self._of_hint(rng.choice([*site.kinds]), site)
        if typed := [it for it in site.members if it is not Any]:
            return self._of_hint(rng.choice(typed), site)
        if site.is_open:
            if self._knowledge.tries_all_types and rng.random() < 0.3:
                return self._of_hint(
                    rng.choice((bytes, tuple, set)[: 1 if self._depth > 3 else 3]), site
                )
            return self._of_hint(rng.choice(_DATA[: -2 if self._depth > 3 else None]), site)
        if site.kinds:
            return self._of_hint(rng.choice([*site.kinds]), site)
        return self._guess(site)

    def _present(self, site: Site) -> list[Value]:
        """Return texts and numbers from the program, such as a key that an object has received."""
        values = (
            it for _, value in self._rng.choice(self.others).slots() for _, it in within(value)
        )
        found = [it for it in itertools.islice(values, 30) if type(it) in (str, int)]
        is_free = site.is_open or site.is_unknown
        return [] if site.is_option else [it for it in found if is_free or site.takes(type(it), it)]

    def _guess(self, site: Site) -> Value:
        """Return a value for a site of which neither the tests nor a hint say anything."""
        rng, default = self._rng, site.default
        others = self._knowledge.by_name.get(site.name) if site.parent is None else None
        if type(default) is bool:
            return not default
        if others and rng.random() < 0.6:
            return self.value(rng.choice(others))
        if type(default) in (int, float, str, bytes, tuple, list, dict) or isinstance(
            default, enum.Enum
        ):
            return self._of_hint(type(default), site)
        if _NUMBER_NAME.fullmatch(site.name) and rng.random() < 0.8:
            return self._scalars.integer()
        if site.probed and rng.random() < 0.8:
            return self._of_hint(rng.choice(site.probed), site)
        if site.parent is not None:
            return self._of_hint(
                rng.choice((int, str, str) if site.name == KEY else (int, int, str)), site
            )
        own = [it for it in self.kinds if it in self._knowledge.makers] or [*self._knowledge.makers]
        return self._of_hint(rng.choice(own if own and rng.random() < 0.25 else _GUESSES), site)

    def _of_hint(self, hint: Any, site: Site) -> Value:
        rng, scalars = self._rng, self._scalars
        base = typing.get_origin(hint) or hint
        if choices := hints.choices(hint):
            return self._constant(rng.choice(choices))
        if base in (int, float):
            return scalars.integer() if base is int or rng.random() < 0.2 else scalars.real()
        if base is File or hints.forms(hint):
            return self._content(rng.choice(hints.forms(hint) or (Form.FILE_NAME,)), site)
        if not isinstance(base, type):
            raise NoValueError(site.name)
        if (container := self._container(hint, base, site)) is not None:
            return container
        if standard := scalars.standard(f"{base.__module__}:{base.__name__}"):
            return standard
        if sites.has_own_test(base):
            # A marker class, a protocol or an abstract class may stand for built-in types.
            plain = [it for it in ("a", 1, 1.5) if site.takes(type(it), it)]
            if plain and not (isinstance(base, abc.ABCMeta) and base in self._knowledge.makers):
                return self._of_hint(type(rng.choice(plain)), site)
        if base in (collections.abc.Callable, type, types.BuiltinFunctionType):
            return [NAME, f"builtins:{rng.choice(_FUNCTIONS)}"]
        if not self._knowledge.api.is_own(base) and site.values:
            return rng.choice(site.values)
        return self.instance(base)

    def _constant(self, thing: Any) -> Value:
        if isinstance(thing, enum.Enum):
            if (name := self._knowledge.api.name_of(type(thing))) is None:
                raise NoValueError(thing)
            return [NAME, f"{name}.{thing.name}"]
        return of_bytes(thing) if type(thing) is bytes else thing

    def _content(self, form: Form, site: Site) -> Value:
        known = [it for it in site.values if type(it) is str]
        is_known = known and self._rng.random() < 0.6
        text = (
            self._scalars.other_text(self._rng.choice(known)) if is_known else self._scalars.text()
        )
        if form.is_text:
            return text if form is Form.TEXT else [MAKE, "io:StringIO", text]
        data = of_bytes(bytes_of(text))
        if form in (Form.PATH, Form.FILE_NAME):
            files = [it for it in site.values if type(it) is list and it[0] == FILE]
            file = [FILE, self._rng.choice(files)[1] if files else "input", data[1]]
            return [MAKE, "pathlib:Path", file] if form is Form.PATH else file
        return [MAKE, _WRAPPED[form], data] if form in _WRAPPED else data

    def _container(self, hint: Any, base: type, site: Site) -> Value | None:
        rng, given, name = self._rng, typing.get_args(hint), f"{base.__module__}:{base.__name__}"
        if hasattr(hint, "__required_keys__"):
            keys = [
                it
                for it in sites.fields_of(hint)
                if it in hint.__required_keys__ or rng.random() < 0.5
            ]
            return [
                DICT,
                *(it for key in keys for it in (key, self.value(site.child((VALUE, key))))),
            ]
        if base.__module__ not in ("builtins", "collections", "collections.abc") or base is range:
            return None
        if base is tuple and given and given[-1] is not ...:
            return ["tuple", *(self.value(site.child((ITEM, it))) for it in range(len(given)))]
        count = 0 if self._depth > MOST_DEPTH else rng.choice((0, 1, 1, 2, 2, 3, 5))
        if issubclass(base, collections.abc.Mapping):
            made = [DICT]
            for _ in range(count):
                made.append(self.value(site.child(KEY)))
                made.append(self.value(site.inner(made, len(made))))
        elif issubclass(base, collections.abc.Iterable):
            tag = next(
                (it.__name__ for it in (list, tuple, set, frozenset) if issubclass(it, base)),
                "list",
            )
            made = [tag, *(self.value(site.child(ITEM)) for _ in range(count))]
        else:
            return None
        if issubclass(base, collections.abc.Iterator):
            return [MAKE, "builtins:iter", made]
        is_wrapped = base.__module__ == "collections" and name in STANDARD
        return (
            [MAKE, name, *[None] * (base is collections.defaultdict), made] if is_wrapped else made
        )


def _is_a(kind: type, base: Any) -> bool:
    try:
        return issubclass(kind, base)
    except TypeError:  # a protocol need not support the test
        return False


def _subclasses(kind: Any, knowledge: Knowledge) -> Sequence[type]:
    found: Sequence[type] = type.__subclasses__(kind) if isinstance(kind, type) else ()
    return [it for it in found if knowledge.api.name_of(it)]
