"""Generates calls and their arguments, with the steps that make the objects among them."""

from __future__ import annotations

import abc
import collections.abc
import contextlib
import enum
import inspect
import itertools
import random
import re
import types
import typing
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.programs.model import extension_points, sites
from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable, KnownProgram
from fuzzfarm.harness.engines.programs.model.sites import ITEM, KEY, VALUE, File, ValueSite
from fuzzfarm.harness.engines.programs.search.scalars import Scalars
from fuzzfarm.harness.engines.programs.search.stand_in_values import (
    StandInValues,
    arguments_for,
    required_members,
)
from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.contents import Form, bytes_of
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    APPLY,
    CALLBACK,
    DICT,
    FILE,
    INHERITED,
    MAKE,
    NAME,
    REF,
    SUBCLASS,
    Step,
    Value,
    references,
    shifted,
    subclass_of,
    tag_of,
    within,
)
from fuzzfarm.targets.frontends.pyfunction.programs.values import STANDARD, of_bytes

MOST_STEPS = 32
MOST_DEPTH = 5
_DATA: Final = (int, int, str, str, str, float, bool, types.NoneType, list, dict)
_GUESSES: Final = (str, str, int, int, bytes, list, dict, float, tuple, bool, File)
_NUMBER_NAME: Final = re.compile(
    r"[ijnk]|(\w+_)?(index|idx|pos|position|count|size|maxsize|len|length|offset|start|stop|"
    r"end|num|number|amount|capacity|limit|width|depth)"
)
_CLASSES: Final = ("str", "bool", "int", "list")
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
        start: KnownProgram | None = None,
    ) -> None:
        self._knowledge = knowledge
        self._scalars = scalars
        self._rng = rng
        self.steps: list[Step] = []
        self.kinds: list[type] = []
        if start is not None:
            self.steps += start.program.steps
            self.kinds += start.kinds[: len(self.steps)]
        self.others: Sequence[Step] = ()
        """The steps of the program that is being changed, whose values new calls may repeat."""
        self._depth = 0

    @property
    def stand_ins(self) -> StandInValues:
        """The generator of callbacks and subclasses for this draft."""
        return StandInValues(self._knowledge, self._rng, self.value)

    def call(self, known: KnownCallable, given: dict[int | str, Value] | None = None) -> Value:
        """Add a call, and return the reference to its result. Raise NoValueError if that fails."""
        with self.generating_for(known):
            return self._call(known, given or {})

    @contextlib.contextmanager
    def generating_for(self, known: KnownCallable) -> Iterator[None]:
        """Raise NoValueError, and leave a callable out, if its hints or classes raise an error."""
        try:
            yield
        except NoValueError:
            raise
        except Exception as error:  # hints and classes are foreign code, which may raise anything
            with self._knowledge.inspecting(known.member.name):
                raise
            raise NoValueError(known.member.name) from error

    def _call(self, known: KnownCallable, given: dict[int | str, Value]) -> Value:
        owner = known.member.owner
        if not (known.offset and 0 in given):
            inherited = self._knowledge.in_any_class(known.member)
            if inherited is not known.member:
                known = self._knowledge.of_heir(inherited)
                owner = inherited.owner
            if self._knowledge.is_mixin(owner) and inspect.ismethod(inherited.function):
                raise NoValueError(inherited.name)
        member = known.member
        signature = known.signature
        rng = self._rng
        if len(self.steps) > MOST_STEPS or member.name in self._knowledge.left_out:
            raise NoValueError(member.name)
        arguments = []
        if known.offset:
            arguments.append(given[0] if 0 in given else self.instance(owner))
        count = sum(site in signature.required for site in signature.positional)
        count = max((count, *(slot + 1 - known.offset for slot in given if isinstance(slot, int))))
        if signature.is_hidden or signature.rest or (signature.positional and not count):
            count += rng.choice((0, 1, 1, 2) if signature.rest else (0, 1))
        for slot in range(known.offset, known.offset + count):
            arguments.append(given[slot] if slot in given else self.value(known.site(slot)))
        keywords = {key: value for key, value in given.items() if isinstance(key, str)}
        options = signature.options(count)
        wanted = [site for site in signature.required if site not in signature.positional]
        while options and rng.random() < 0.3:
            wanted.append(rng.choice(options))
        keywords = {site.name: self.value(site) for site in wanted} | keywords
        made = member.function if isinstance(member.function, type) else object
        step = Step(member.kind, member.name, arguments, keywords)
        return self.add(step, next(iter(known.returns), made))

    def add(self, step: Step, kind: type) -> Value:
        """Add a step with the likely type of its result, and return the reference to that."""
        self.steps.append(step)
        self.kinds.append(kind)
        return [REF, len(self.steps) - 1]

    def is_function(self, index: int) -> bool:
        """Return whether the result of a step is meant to be called, as a decorated function is."""
        kind = self.kinds[index]
        if kind is types.FunctionType or kind.__module__ == "functools":
            return True
        return _is_a(kind, collections.abc.Callable) and bool(self._callback_behind(index))

    def apply(self, index: int) -> None:
        """Add calls of the result of a step. A decorator first gets a function."""
        rng = self._rng
        name = f"{self.steps[index].name}()"
        if len(self.steps) > MOST_STEPS or name.endswith("()" * MOST_DEPTH):
            raise NoValueError(name)
        step = Step(APPLY, name, [[REF, index]])
        callback = self._callback_behind(index)
        known = self._knowledge.of(step)
        if self.steps[index].name in self._knowledge.decorators:
            is_decorator = not callback or rng.random() < 0.5  # its options may be functions
        else:
            is_decorator = (
                not known.recorded and known.signature.rest is not None and rng.random() < 0.15
            )
        if is_decorator:
            self.add(
                step.with_slot(1, self.stand_ins.callback(ValueSite("function"))),
                types.FunctionType,
            )
            if rng.random() < 0.8:
                self.apply(len(self.steps) - 1)
        elif callback and (known.signature.rest is not None or rng.random() < 0.5):
            for _ in range(rng.choice((1, 1, 2, 3, 4))):  # a wrapper may count or remember calls
                arguments, keywords = arguments_for(callback, rng)
                self.add(Step(APPLY, name, [[REF, index], *arguments], keywords), object)
            if rng.random() < 0.3:
                calls = [earlier for earlier in self.steps if earlier.name == name]
                self.add(rng.choice(calls), object)
        else:
            self.call(known, {0: [REF, index]})

    def _callback_behind(self, index: int) -> str:
        """Return the name of a callback or class that a step has received, also as a result."""
        step = self.steps[index]
        for _, value in step.slots():
            if tag_of(value) in (CALLBACK, SUBCLASS) and step.kind != INHERITED:
                return str(value[1])
        used = references(step)
        if not used:
            return ""
        return self._callback_behind(used[-1])

    def instance(self, kind: Any) -> Value:
        """Return an object of a class of the package, which may be one that the draft has."""
        rng = self._rng
        knowledge = self._knowledge
        present = [index for index, other in enumerate(self.kinds) if other is kind]
        if present and rng.random() < 0.4:
            return [REF, rng.choice(present)]
        constructor = None
        if (name := knowledge.api.name_of(kind)) and not knowledge.is_mixin(kind):
            knowledge.api.add(name, kind)
            constructor = knowledge.api.members.get(name)
            if self._wants_subclass(kind):
                inherited = knowledge.of(Step(INHERITED, name))
                return self.call(inherited, {0: self.stand_ins.subclass(kind, name)})
        kinds = [kind]
        if kind not in knowledge.makers or required_members(kind):
            kinds = [made for made in knowledge.makers if _is_a(made, kind)]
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

    def _wants_subclass(self, kind: Any) -> bool:
        """Decide whether an object of an abstract class comes from a generated subclass."""
        if not required_members(kind) or self._depth > MOST_DEPTH:
            return False
        is_abstract = inspect.isabstract(kind) or vars(kind).get("_is_protocol")
        if is_abstract and not _subclasses(kind, self._knowledge):
            return self._rng.random() < 0.7
        return self._knowledge.extends_classes and self._rng.random() < 0.3

    def _class(self, hint: Any) -> Value:
        """Return a value for a hint such as `type[Base]`."""
        base = hints.members(next(iter(typing.get_args(hint)), Any))[0]
        name = self._knowledge.api.name_of(base)
        if name and extension_points.is_extensible(base):
            return self.stand_ins.subclass(base, name)
        if _is_a(base, BaseException):
            return [NAME, self._rng.choice(("builtins:ValueError", "builtins:KeyError"))]
        if self._rng.random() < 0.5:
            return subclass_of("builtins:object", {})
        return [NAME, f"builtins:{self._rng.choice(_CLASSES)}"]

    def value(self, site: ValueSite) -> Value:
        """Return a value for a site: one that a test passes, or one that fits what is known."""
        self._depth += 1
        try:
            return site.limited(self._value(site))
        finally:
            self._depth -= 1

    def _value(self, site: ValueSite) -> Value:
        rng = self._rng
        way = rng.random()
        if self._depth > 2 * MOST_DEPTH:
            raise NoValueError(site.name)
        if site.is_called and rng.random() < (0.3 if site.kinds else 0.85):
            return self.stand_ins.callback(site)
        if site.name in ("cls", "klass") and site.is_unknown and rng.random() < 0.7:
            return self._class(type)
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
        if typed := [hint for hint in site.members if hint is not Any]:
            return self._of_hint(rng.choice(typed), site)
        if site.is_open:
            return self._of_hint(self._any_type(), site)
        if site.kinds:
            return self._of_hint(rng.choice([*site.kinds]), site)
        return self._guess(site)

    def _present(self, site: ValueSite) -> list[Value]:
        """Return texts and numbers from the program, such as a key that an object has received."""
        step = self._rng.choice(self.others)
        if site.is_option:
            return []
        parts = (part for _, value in step.slots() for _, part in within(value))
        found = [part for part in itertools.islice(parts, 30) if type(part) in (str, int)]
        if site.is_open or site.is_unknown:
            return found
        return [value for value in found if site.takes(type(value), value)]

    def _any_type(self) -> type:
        """Return a type for a site that takes anything. Deep values have no further containers."""
        if self._knowledge.tries_all_types and self._rng.random() < 0.3:
            kinds: Sequence[type] = (bytes, tuple, set)
        else:
            kinds = _DATA
        if self._depth > 3:
            kinds = [kind for kind in kinds if kind not in (tuple, set, list, dict)]
        return self._rng.choice(kinds)

    def _guess(self, site: ValueSite) -> Value:
        """Return a value for a site of which neither the tests nor a hint say anything."""
        rng = self._rng
        default = site.default
        others = self._knowledge.by_name.get(site.name)
        if type(default) is bool:
            return not default
        if others and site.parent is None and rng.random() < 0.6:
            return self.value(rng.choice(others))
        is_data = type(default) in (int, float, str, bytes, tuple, list, dict)
        if is_data or isinstance(default, enum.Enum):
            return self._of_hint(type(default), site)
        if _NUMBER_NAME.fullmatch(site.name) and rng.random() < 0.8:
            return self._scalars.integer()
        if site.probed and rng.random() < 0.8:
            return self._of_hint(rng.choice(site.probed), site)
        if site.parent is not None:
            kinds = (int, str, str) if site.name == KEY else (int, int, str)
            return self._of_hint(rng.choice(kinds), site)
        own = [kind for kind in self.kinds if kind in self._knowledge.makers] or [
            *self._knowledge.makers
        ]
        if own and rng.random() < 0.25:
            return self._of_hint(rng.choice(own), site)
        return self._of_hint(rng.choice(_GUESSES), site)

    def _of_hint(self, hint: Any, site: ValueSite) -> Value:
        rng = self._rng
        scalars = self._scalars
        base = typing.get_origin(hint) or hint
        if choices := hints.choices(hint):
            return self._constant(rng.choice(choices))
        if base in (int, float):
            return scalars.integer() if base is int or rng.random() < 0.2 else scalars.real()
        if base is File or hints.forms(hint):
            return self._content(rng.choice(hints.forms(hint) or (Form.FILE_NAME,)), site)
        if not isinstance(base, type):
            raise NoValueError(site.name)
        if extension_points.is_callback_hint(hint):
            return self.stand_ins.callback(site)
        if (container := self._container(hint, base, site)) is not None:
            return container
        if standard := scalars.standard(f"{base.__module__}:{base.__name__}"):
            return standard
        if sites.has_own_test(base):
            # A marker class, a protocol or an abstract class may stand for built-in types.
            plain = [value for value in ("a", 1, 1.5) if site.takes(type(value), value)]
            if plain and not (isinstance(base, abc.ABCMeta) and base in self._knowledge.makers):
                return self._of_hint(type(rng.choice(plain)), site)
        if not self._knowledge.api.is_own(base) and site.values:
            return rng.choice(site.values)
        if base is type:
            return self._class(hint)
        return self.instance(base)

    def _constant(self, thing: Any) -> Value:
        if isinstance(thing, enum.Enum):
            if (name := self._knowledge.api.name_of(type(thing))) is None:
                raise NoValueError(thing)
            return [NAME, f"{name}.{thing.name}"]
        return of_bytes(thing) if type(thing) is bytes else thing

    def _content(self, form: Form, site: ValueSite) -> Value:
        known = [value for value in site.values if type(value) is str]
        if known and self._rng.random() < 0.6:
            text = self._scalars.other_text(self._rng.choice(known))
        else:
            text = self._scalars.text()
        if form.is_text:
            return text if form is Form.TEXT else [MAKE, "io:StringIO", text]
        data = of_bytes(bytes_of(text))
        if form in (Form.PATH, Form.FILE_NAME):
            files = [value for value in site.values if type(value) is list and value[0] == FILE]
            file = [FILE, self._rng.choice(files)[1] if files else "input", data[1]]
            return [MAKE, "pathlib:Path", file] if form is Form.PATH else file
        return [MAKE, _WRAPPED[form], data] if form in _WRAPPED else data

    def _container(self, hint: Any, base: type, site: ValueSite) -> Value | None:
        rng = self._rng
        given = typing.get_args(hint)
        name = f"{base.__module__}:{base.__name__}"
        if hasattr(hint, "__required_keys__"):
            return self._typed_dict(hint, site)
        if base.__module__ not in ("builtins", "collections", "collections.abc") or base is range:
            return None
        if base is tuple and given and given[-1] is not ...:
            return ["tuple", *(self.value(site.child((ITEM, at))) for at in range(len(given)))]
        count = 0 if self._depth > MOST_DEPTH else rng.choice((0, 1, 1, 2, 2, 3, 5))
        if issubclass(base, collections.abc.Mapping):
            made = [DICT]
            for _ in range(count):
                made.append(self.value(site.child(KEY)))
                made.append(self.value(site.inner(made, len(made))))
        elif issubclass(base, collections.abc.Iterable):
            fitting = (kind for kind in (list, tuple, set, frozenset) if issubclass(kind, base))
            made = [next(fitting, list).__name__]
            made += [self.value(site.child(ITEM)) for _ in range(count)]
        else:
            return None
        if issubclass(base, collections.abc.Iterator):
            return [MAKE, "builtins:iter", made]
        if base is collections.defaultdict:
            return [MAKE, name, None, made]
        if base.__module__ == "collections" and name in STANDARD:
            return [MAKE, name, made]
        return made

    def _typed_dict(self, hint: Any, site: ValueSite) -> Value:
        required = hint.__required_keys__
        made = [DICT]
        keys = [key for key in sites.fields_of(hint) if key in required or self._rng.random() < 0.5]
        for key in keys:
            made += [key, self.value(site.child((VALUE, key)))]
        return made


def _is_a(kind: type, base: Any) -> bool:
    try:
        return issubclass(kind, base)
    except TypeError:  # a protocol need not support the test
        return False


def _subclasses(kind: Any, knowledge: Knowledge) -> Sequence[type]:
    if not isinstance(kind, type):
        return []
    found: list[type] = type.__subclasses__(kind)
    return [subclass for subclass in found if knowledge.api.name_of(subclass)]
