"""The code under test of a check whose inputs are programs."""

from __future__ import annotations

import inspect
import re
from collections.abc import Sequence
from typing import Any, Final, Protocol

from fuzzfarm.targets.frontends.pyfunction import names, rejections
from fuzzfarm.targets.frontends.pyfunction.callee import Arguments
from fuzzfarm.targets.frontends.pyfunction.contents import Content, Form
from fuzzfarm.targets.frontends.pyfunction.function import Function
from fuzzfarm.targets.frontends.pyfunction.programs import properties, source
from fuzzfarm.targets.frontends.pyfunction.programs.api import Api, Member
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, METHOD, Program, loads
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.frontends.pyfunction.programs.skipping import Skipped
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.frontends.pyfunction.source_code import Code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import caveats, notes, remarks

DAMAGED: Final = "the input is not a complete program"
_UNFIT: Final = re.compile(r"\(\) (missing \d|takes |got (an unexpected|multiple|some posit))")
"""The messages with which Python rejects the arguments of a call before it begins."""
_FORMS: Final[dict[type, Form]] = {str: Form.TEXT, bytes: Form.BYTES}


class NamedCode(Protocol):
    """The function or class that the user has named."""

    name: names.Name

    @property
    def function(self) -> Function:
        """The function to which the oracles apply."""

    def run(self, arguments: Arguments) -> None:
        """Call the function, and apply the oracles."""


class Calls:
    """A package, a class or a function, with the callables whose failures count."""

    def __init__(self, settings: FunctionSettings, prepared: NamedCode) -> None:
        """Import the code. Raise FarmError if that fails, or if it has nothing to call."""
        self.settings = settings
        self._prepared = prepared
        self.api = Api(settings.module, settings.own, is_whole=settings.is_package)
        self.is_single = not (settings.is_package or settings.methods)
        self.targets: Sequence[Member] = self._targets()
        self.signature: Any = None
        """For a function with an oracle, a stand-in with the parameters that the oracle takes."""
        oracles = {}
        if settings.inverse or settings.same_as:
            self.targets = [Member(CALL, prepared.name.unpinned, prepared.function.callee.function)]
            self.signature, oracles = self._flattened(), {self.targets[0].name: self._with_oracle}
        self.runner = Runner(settings, oracles)
        self.skipped = Skipped(settings, self.api, self.runner.builder.resolve)
        if not settings.is_package:
            self.runner.rules(self.targets[0].name)  # a misspelled --allow is reported at once
        elif settings.skip:
            self.targets = [*map(self._unskipped, self.targets)]

    def _unskipped(self, member: Member) -> Member:
        """Return a method as a member of a class in which it is not skipped, if there is one."""
        spellings = self.api.spellings(member)
        return next((other for other in spellings if not self.skipped.covers(other.name)), member)

    def _targets(self) -> list[Member]:
        settings = self.settings
        api = self.api
        if settings.is_package:
            if not api.members and api.unimportable:
                name, error = next(iter(api.unimportable.items()))
                raise FarmError(f"{name} cannot be imported ({error}): provide what it needs")
            if not api.members and api.uninspectable:
                name, reason = next(iter(api.uninspectable.items()))
                raise FarmError(f"{name} {reason}: name another function as MODULE:NAME")
            if not api.members:
                raise FarmError(
                    f"{settings.module} has no public function or class: name one as MODULE:NAME"
                )
            return [*api.members.values()]
        owner, thing = names.resolve(self._prepared.name)
        if isinstance(owner, type) and not isinstance(thing, type):
            return self._method_targets(owner, thing)
        name = self._add(settings.qualname, thing, is_class=isinstance(thing, type))
        if settings.methods:
            constructors = [api.members[name]] if name in api.members else []
            return constructors + api.of_class(thing)
        return [api.members.get(name) or Member(CALL, name, thing)]

    def _method_targets(self, owner: type, method: Any) -> list[Member]:
        """Return a method, followed by its class's constructor if it needs an instance."""
        path, _, attribute = self.settings.qualname.rpartition(".")
        class_name = self._add(path, owner, is_class=False)
        members = self.api.members
        name = f"{class_name}.{attribute}"
        if inherited := self.api.member(name):
            members[name] = inherited
        if inspect.ismethod(method) or isinstance(
            inspect.getattr_static(owner, attribute), staticmethod
        ):
            return [members.setdefault(name, Member(CALL, name, method, owner))]
        targets = [members.setdefault(name, Member(METHOD, name, method, owner))]
        if class_name in members:
            targets.append(members[class_name])
        return targets

    def _add(self, qualname: str, thing: Any, *, is_class: bool) -> str:
        """Add a function or class to the API, and return its name there.

        `is_class` is whether the user has named a class, as the check `methods` requires.
        """
        self.api.add(f"{self.settings.module}:{qualname}", thing)
        name = self.api.names[id(thing)]
        if self.settings.methods and not is_class:
            raise FarmError(f"{name} is not a class: fuzz it with `fuzz run {name}`")
        return name

    def _flattened(self) -> Any:
        def stand_in() -> None: ...

        plan = self._prepared.function.plan
        kind = inspect.Parameter.POSITIONAL_ONLY
        declared = [
            inspect.Parameter(f"{parameter.name}{index}", kind, annotation=parameter.hint)
            for index, parameter in enumerate(plan.parameters)
        ]
        vars(stand_in)["__signature__"] = inspect.Signature(declared)
        return stand_in

    def oracle_names(self) -> list[str]:
        """Return the names of the parameters that `signature` stands for."""
        return [parameter.key for parameter in self._prepared.function.plan.parameters]

    def _with_oracle(self, arguments: Sequence[Any]) -> None:
        parameters = self._prepared.function.plan.parameters
        if len(arguments) != len(parameters):
            caveats.not_run("the function has other parameters now: restore them")
            return
        values = dict(zip(parameters, arguments, strict=True))
        for parameter, value in values.items():
            if type(value) in _FORMS:
                values[parameter] = Content(_FORMS[type(value)], value)
        self._prepared.run(values)

    def check(self, data: bytes) -> None:
        """Run a stored program. Raise the error of a bug, or a Violation."""
        program = loads(data)
        if notes.is_recording() and self.signature is None:
            for line in source.lines_of(data):
                notes.note("call", Code(line))
        if program is not None:
            if self.settings.skip and not self.is_single:
                self._forbid_skipped(program)
            self.runner.run(program)
        if not notes.is_recording():
            return
        if program is None:
            remarks.untested(DAMAGED)
        elif self.runner.missing:
            remarks.untested(f"{self.runner.missing}: restore it")
        else:
            self._add_caveats(program)

    def _forbid_skipped(self, program: Program) -> None:
        """Apply `skip` to a stored program, which may know a callable by another name."""
        used = [step.name for step in program.steps]
        if program.prop is not None:
            used += [name.removesuffix("?") for name in program.prop.partners]
        self.runner.forbidden.update(filter(self.skipped.covers, used))

    def _add_caveats(self, program: Program) -> None:
        """Record what keeps a replay that has just passed from showing a fix."""
        runner = self.runner
        step = runner.current()
        if program.prop and properties.label(program.prop) in self.settings.false_properties:
            caveats.add(caveats.Kind.FALSE_PROPERTY, properties.label(program.prop))
        if step is None:
            return
        if step.name in runner.forbidden:
            caveats.not_run(f"`skip` keeps {step.name} from being called: remove that entry")
        elif runner.rejection is None or runner.error is None:
            caveats.not_run(f"{step.name} or one of its arguments no longer exists: restore it")
        elif runner.rejection.rule == rejections.ALLOWED:
            caveats.add(caveats.Kind.ALLOWED_ERROR, runner.rejection.exception)
        elif isinstance(runner.error, TypeError) and _UNFIT.search(str(runner.error)):
            caveats.not_run(f"{step.name} has other parameters now: restore them")
        else:
            caveats.add(caveats.Kind.REJECTED, "")
