"""What a worker knows about the callables of a package: from their code, tests and executions."""

from __future__ import annotations

import collections
import dataclasses
import functools
import ipaddress
import random
import re
import types
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.engines.programs.model import extension_points, screening, signatures
from fuzzfarm.harness.engines.programs.model.signatures import Signature
from fuzzfarm.harness.engines.programs.model.sites import File, ValueSite, is_container, is_wrapper
from fuzzfarm.targets.frontends.pyfunction.programs.api import MOST_HEIRS, Inspection, Member
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    APPLY,
    BYTES,
    CALL,
    CALLBACK,
    COPY,
    FILE,
    GET,
    INHERITED,
    MAKE,
    NAME,
    REF,
    SUBCLASS,
    Path,
    Program,
    Step,
    Value,
    uses_stand_in,
)
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls

EFFECTS: Final = "attempted to reach a server, a process or a file outside the sandbox"
WAITS = "waits or sleeps"
GLOBAL = "changes global state"
SKIPPED = "skipped by the settings"
COMMAND: Final = "belongs to a command-line interface"
MIXIN: Final = "works only in combination with another class"
MOST_SAMPLES = 60
MOST_MAKERS = 120
LONGEST_MAKER = 14
MOST_STAND_IN_MAKERS = 12
MOST_RECORDED_ITEMS = 40
_NOT_CALLABLE: Final = re.compile(r"'(\w+)' object is not callable")
_TYPE_OF_TAG: Final[dict[str, type]] = {
    BYTES: bytes,
    FILE: File,
    CALLBACK: types.FunctionType,
    SUBCLASS: type,
    **{kind.__name__: kind for kind in (list, tuple, set, frozenset, dict)},
}
_MADE: Final[dict[str, type]] = {
    "re:compile": re.Pattern,
    "builtins:iter": type(iter([])),
    "ipaddress:ip_address": ipaddress.IPv4Address,
    "ipaddress:ip_network": ipaddress.IPv4Network,
}


class KnownProgram(NamedTuple):
    """A program that has run, with the types of the results of those steps that have returned."""

    program: Program
    kinds: Sequence[type]

    @property
    def has_finished(self) -> bool:
        """Whether all steps have returned."""
        return len(self.kinds) >= len(self.program.steps)


class Place(NamedTuple):
    """A value in a program."""

    path: Path
    value: Value
    kind: type
    site: ValueSite


@dataclasses.dataclass(eq=False)
class KnownCallable:
    """A function, constructor, method or property."""

    member: Member
    read_signature: Callable[[], Signature]
    recorded: list[KnownProgram] = dataclasses.field(default_factory=list)
    """Some of the calls that have returned in the tests."""
    generated: list[KnownProgram] = dataclasses.field(default_factory=list)
    """Some of the mutants that have returned."""
    returns: collections.Counter[type] = dataclasses.field(default_factory=collections.Counter)
    expected: set[str] = dataclasses.field(default_factory=set)
    """The names of the exception classes that the tests expect."""
    unprepared: set[str] = dataclasses.field(default_factory=set)
    """The names of the exception classes with which recorded calls fail in changed code."""
    rejects_with: set[str] = dataclasses.field(default_factory=set)
    """The names of the exception classes with which it has rejected input on purpose."""
    stalls: int = 0
    """The number of calls that were too slow."""
    is_reached: bool = False
    """Whether a call has returned, has rejected its input, or has shown a bug."""

    @functools.cached_property
    def signature(self) -> Signature:
        """The parameters. Reading those of a whole large package would take seconds."""
        return self.read_signature()

    @property
    def offset(self) -> int:
        """The number of arguments before the first parameter."""
        return int(self.member.kind != CALL)

    def site(self, slot: int | str) -> ValueSite:
        """Return the site of an argument that is not the receiver."""
        return self.signature.site(slot if isinstance(slot, str) else slot - self.offset)


class Knowledge:
    """All callables that programs use. `targets` are those whose failures count."""

    def __init__(self, calls: Calls, rng: random.Random) -> None:
        self.api = calls.api
        self._calls = calls
        self._rng = rng
        self._resolve = calls.runner.builder.resolve
        self._callables: dict[str, KnownCallable] = {}
        self._records: dict[Hashable, list[KnownCallable]] = collections.defaultdict(list)
        """For each `Member.definition`, the records of the classes that have one of their own."""
        self._unsafe: dict[Hashable, str] = {}
        """The reason for each definition that is left out in all classes."""
        self.near_classes: list[type] = []
        """The classes whose own methods may run changed code."""
        self._indirect: dict[str, KnownCallable] = {}
        """The records for the steps that call no member itself, such as those that copy."""
        self.decorators: set[str] = set()
        """The names of the steps whose result takes a function."""
        self._signatures: dict[int, tuple[Any, Signature]] = {}
        self._of_class: dict[type, list[KnownCallable]] = {}
        self.makers: dict[type, list[tuple[KnownProgram, int]]] = {}
        """For each class of the package, programs with the index of a step that returns one."""
        self.by_name: dict[str, list[ValueSite]] = collections.defaultdict(list)
        """The parameters with recorded values, by their names."""
        self.takers: dict[type, dict[KnownCallable, int | str]] = collections.defaultdict(dict)
        """For each type, the callables that have taken it, with the argument's slot."""
        self.recorded = 0
        """The number of recorded calls that have returned here, too."""
        self.texts: list[str] = []
        self.documented: set[str] = set()
        """The words and the modules that the README and the manual name."""
        self.tries_all_types = False
        """Whether a parameter that takes anything also gets bytes, tuples and sets."""
        self.extends_classes = False
        """Whether generated subclasses are also used where the package's own classes would do."""
        self.overrides_methods = False
        """Whether subclasses also replace methods that work. Only a comparison can judge those."""
        self.left_out: dict[str, str] = {}
        """The reason for each callable that is not called, by name."""
        if not calls.is_single:
            calls.skipped.check_settings()
        self.targets = [self.of_member(member) for member in calls.targets]
        self._target_keys = {member.definition: member.key for member in calls.targets}
        for member in calls.targets:
            if self.left_out.get(member.name) in (COMMAND, GLOBAL):
                for spelling in self.api.spellings(member):  # a stored program may use any
                    self._screen(spelling)
        if calls.signature is not None:
            self.targets[0].signature = Signature(calls.signature, 0)

    def inspecting(self, name: str) -> Inspection:
        """Return the context in which to look at a callable, which is left out after an error."""

        def leave_out(reason: str) -> None:
            self._forbid(name, self.api.uninspectable.setdefault(name, reason))

        return Inspection(leave_out)

    def _screen(self, member: Member) -> None:
        if not (self._calls.is_single or member.function is None):
            with self.inspecting(member.name):
                self._leave_out_if_unsafe(member)

    def _leave_out_if_unsafe(self, member: Member) -> None:
        if self._calls.skipped.covers(member.name):
            self.leave_out(member.name, SKIPPED)
        elif self._calls.settings.is_package and screening.is_command(member):
            self.leave_out(member.name, COMMAND)
        elif member.definition in self._unsafe:
            self._forbid(member.name, self._unsafe[member.definition])
        elif member.kind == CALL and screening.changes_globals(member):
            self.leave_out(member.name, GLOBAL)

    def leave_out(self, name: str, reason: str) -> None:
        """Never call a callable again."""
        self._forbid(name, reason)
        member = self.api.member(name)
        if member is None or reason not in (EFFECTS, WAITS) or member.definition in self._unsafe:
            return
        # Its aliases, and the classes that inherit a method, would do the same.
        aliases = [
            other for other in self.api.members.values() if other.function is member.function
        ]
        for alias in (member, *aliases):
            self._unsafe[alias.definition] = reason
            for spelling in self.api.spellings(alias):
                self._forbid(spelling.name, reason)

    def _forbid(self, name: str, reason: str) -> None:
        self.left_out.setdefault(name, reason)
        self._calls.runner.forbidden.add(name)

    def of_member(self, member: Member) -> KnownCallable:
        """Return the record of a callable."""
        if member.key not in self._callables:
            known = KnownCallable(member, lambda: self._signature(member))
            self._callables[member.key] = known
            self._screen(member)
            if member.name not in self.left_out:
                self._records[member.definition].append(known)
        return self._callables[member.key]

    def of_heir(self, member: Member) -> KnownCallable:
        """Return the record with which to call a method on an object of its owner.

        Each class may take other arguments, so the first few get a record and a name of their own.
        The others share the first record, because a syntax tree has a thousand classes.
        """
        records = self._records[member.definition]
        is_shared = len(records) >= MOST_HEIRS and member.key not in self._callables
        is_skipped = self._calls.settings.skip and self._calls.skipped.covers(member.name)
        if is_shared and member.kind != CALL and not is_skipped:
            return records[0]
        return self.of_member(member)

    def in_any_class(self, member: Member) -> Member:
        """Return a package's method as a member of a random class that has it."""
        heirs = self.api.heirs(member)
        if len(heirs) < 2 or not self._calls.settings.is_package:
            return member
        near = [kind for kind in self.near_classes if member.definer in kind.__mro__]
        if near and self._rng.random() < 0.5:
            heirs = near
        for heir in self._rng.sample(heirs, min(len(heirs), MOST_HEIRS)):
            found = self.api.inherited_by(heir, member)
            if found and not self.is_mixin(heir) and not self._calls.skipped.covers(found.name):
                return found
        return member

    def is_mixin(self, kind: object) -> bool:
        """Return whether a class is left out because it does not work alone."""
        return self.left_out.get(self.api.names.get(id(kind), "")) == MIXIN

    def target_key(self, key: str) -> str:
        """Return the key under which a callable counts, whichever class has inherited it."""
        member = self._callables[key].member if key in self._callables else self.api.member(key)
        if member is None or not self._calls.settings.is_package:
            return key
        return self._target_keys.get(member.definition, key)

    def _signature(self, member: Member) -> Signature:
        function = member.function
        with self.inspecting(member.name):
            shared = getattr(function, "__func__", function)
            if id(shared) not in self._signatures or function is None:
                if member.kind == GET:
                    function = signatures.without_parameters
                signature = signatures.signature_of(function, int(member.kind != CALL))
                self._signatures[id(shared)] = (shared, signature)
            _, signature = self._signatures[id(shared)]
            return signature
        return Signature(signatures.without_parameters, 0)

    def of(self, step: Step) -> KnownCallable:
        """Return the record of a step's callable."""
        key = step.key
        if step.kind in (INHERITED, APPLY, COPY):
            if key not in self._indirect:
                self._indirect[key] = self._of_indirect(step)
            return self._indirect[key]
        if key in self._callables:
            return self._callables[key]
        return self.of_member(self.api.member(key) or Member(step.kind, step.name, None))

    def _of_indirect(self, step: Step) -> KnownCallable:
        if step.kind != INHERITED:
            declared = (
                signatures.like_a_callback if step.kind == APPLY else signatures.without_parameters
            )
            return KnownCallable(Member(step.kind, step.name, None), lambda: Signature(declared, 0))
        member = self.api.member(step.name)
        if member is None:  # the constructor of an abstract class is no member
            member = Member(CALL, step.name, self.resolve(step.name))
        self._screen(member)
        inherited = dataclasses.replace(member, kind=INHERITED, owner=None)
        return KnownCallable(inherited, lambda: self._signature(member))

    def resolve(self, name: str) -> Any:
        """Return the function or class with a name, or None if a program cannot use it."""
        try:
            return self._resolve(name)
        except LookupError:
            return None

    def of_class(self, kind: type) -> list[KnownCallable]:
        """Return the methods and properties of a class of the package, or none for another type."""
        if kind not in self._of_class:
            if (name := self.api.name_of(kind)) and self._calls.settings.is_package:
                self.api.add(name, kind)
            members = self.api.of_class(kind)
            self._of_class[kind] = [
                self.of_heir(member) for member in members if member.kind != CALL
            ]
        return self._of_class[kind]

    def canonical(self, program: Program) -> Program:
        """Return a recorded program with this worker's names. Raise LookupError if one is gone."""
        steps = []
        for step in program.steps:
            module, _, qualname = step.name.partition(":")
            first, dot, rest = qualname.partition(".")
            if step.key in self._callables or module == "builtins" or step.kind == APPLY:
                steps.append(step)
                continue
            thing = self._resolve(f"{module}:{first}")
            self.api.add(f"{module}:{first}", thing)
            steps.append(step._replace(name=f"{self.api.names[id(thing)]}{dot}{rest}"))
        return Program(steps)

    def with_base_classes(self, program: Program) -> Iterator[Program]:
        """Yield the program with a public base class in place of a class that it constructs."""
        if program.prop is not None:
            return
        for step in program.steps:
            kind = self.of(step).member.function
            if step.kind != CALL or not isinstance(kind, type):
                continue
            for base in reversed(kind.__mro__[1:]):
                name = self.api.names.get(id(base))
                if name and self.of(step._replace(name=name)).recorded:
                    yield _with_class(program, step.name, name)

    def kind_of(self, value: Value, kinds: Sequence[type]) -> type:
        """Return the type of a value, given those of the earlier results."""
        if type(value) is not list:
            return type(value)
        if value[0] == REF:
            return kinds[value[1]] if value[1] < len(kinds) else object
        if value[0] not in (NAME, MAKE):
            return _TYPE_OF_TAG[value[0]]
        try:
            thing = self._resolve(value[1])
        except LookupError:
            return object
        if value[0] == NAME:
            return type(thing)
        return thing if isinstance(thing, type) else _MADE.get(value[1], object)

    def places(self, sample: KnownProgram, first: int = 0) -> Iterator[Place]:
        """Yield the values in the steps from `first` on, without receivers and parts of objects."""
        for index, step in enumerate(sample.program.steps[first:], first):
            known = self.of(step)
            found: list[tuple[Path, Value, ValueSite]] = [
                ((index, slot), value, known.site(slot))
                for slot, value in step.slots()
                if slot != 0 or not known.offset
            ]
            for path, value, site in found:
                yield Place(path, value, self.kind_of(value, sample.kinds), site)
                base = path
                items = value
                if is_wrapper(value):
                    base = (*path, len(value) - 1)
                    items = value[-1]
                if is_container(items):
                    for at in range(1, len(items)):
                        found.append(((*base, at), items[at], site.inner(items, at)))

    def record(self, sample: KnownProgram, *, is_slow: bool) -> None:
        """Learn from a call that has returned both in a test and here."""
        step = sample.program.steps[-1]
        known = self.of(step)
        for slot, value in step.slots():
            if slot != 0 or not known.offset:
                site = known.site(slot)
                if not site.kinds:
                    self.by_name[site.name].append(site)
                self._record_value(site, value, sample.kinds)
        self.recorded += 1
        known.signature.is_tested = True
        if not is_slow:
            self._keep(known.recorded, sample, MOST_SAMPLES)
            self.notice(sample)

    def _record_value(self, site: ValueSite, value: Value, kinds: Sequence[type]) -> None:
        site.record(self.kind_of(value, kinds), value)
        if is_wrapper(value):
            value = value[-1]
        if is_container(value):
            for index, inner in site.inner_sites(value[: 1 + MOST_RECORDED_ITEMS]):
                self._record_value(inner, value[index], kinds)

    def notice(self, sample: KnownProgram, *, is_generated: bool = False) -> None:
        """Learn which types a program that has returned takes and makes."""
        steps = sample.program.steps
        last = len(steps) - 1
        step = steps[last]
        result = sample.kinds[last]
        known = self.of(step)
        known.returns[result] += 1
        for path, _, kind, site in self.places(sample, last):
            if kind not in site.probed:
                site.probed.append(kind)
            is_shown = len(path) == 2 and (not is_generated or site.takes(kind, None))
            if is_shown and step.kind not in (INHERITED, APPLY):
                self.takers[kind].setdefault(known, path[1])
        if is_generated:
            self._keep(known.generated, sample, MOST_SAMPLES // 2)
        if result in (types.FunctionType, functools.partial):
            with self.inspecting(f"{step.name}()"):
                self._notice_function(sample.program)
        if last < LONGEST_MAKER:
            self._add_maker(sample, last)
            if known.offset and step.arguments[0][0] == REF:
                receiver = step.arguments[0][1]
                if result in (types.NoneType, sample.kinds[receiver]):  # the call has changed it
                    self._add_maker(sample, receiver)

    def notice_type_error(self, sample: KnownProgram, error: TypeError) -> None:
        """Learn that a parameter takes a function, if the package has tried to call its value."""
        found = _NOT_CALLABLE.match(next((text for text in error.args if type(text) is str), ""))
        if found is None or found[1] == "NoneType":
            return
        sites = [place.site for place in self.places(sample) if place.kind.__name__ == found[1]]
        if len(sites) == 1 and sites[0].is_unknown and not uses_stand_in(sample.program):
            sites[0].is_called = True

    def _add_maker(self, sample: KnownProgram, index: int) -> None:
        kind = sample.kinds[index]
        if not self.api.is_own(kind):
            return
        makers = self.makers.setdefault(kind, [])
        # A failure counts for less with a stand-in, so such objects must not displace the others.
        if len(makers) < MOST_STAND_IN_MAKERS or not uses_stand_in(sample.program):
            self._keep(makers, (sample, index), MOST_MAKERS)

    def _notice_function(self, program: Program) -> None:
        """Learn the parameters of the function that a program has just returned."""
        runner = self._calls.runner
        maker = program.steps[-1].name
        name = f"{maker}()"
        if runner.program is not program or maker in self.decorators or uses_stand_in(program):
            return
        signature = signatures.signature_of(runner.results[len(program.steps) - 1], 0)
        if signature.positional and extension_points.takes_callback(signature.positional[0]):
            self.decorators.add(maker)
        elif name not in self._indirect:
            self._indirect[name] = KnownCallable(Member(APPLY, name, None), lambda: signature)

    def _keep(self, kept: list[Any], item: object, most: int) -> None:
        if len(kept) < most:
            kept.append(item)
        elif self._rng.random() < 0.3:
            kept[self._rng.randrange(most // 3, most)] = item

    def callables(self) -> list[KnownCallable]:
        """Return the callables of the package that have been looked at."""
        return [known for known in self._callables.values() if known.member.function is not None]


def _with_class(program: Program, old: str, new: str) -> Program:
    """Return the program with another class in the names of its steps."""
    pattern = re.compile(rf"^{re.escape(old)}(?=\.|$)")
    return Program([step._replace(name=pattern.sub(new, step.name)) for step in program.steps])
