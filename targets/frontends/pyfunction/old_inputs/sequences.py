"""The check `methods`: a state machine that calls the public methods of one object in any order."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any, Final

from hypothesis import reject
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule

from fuzzfarm.targets.frontends.pyfunction.callee import Arguments
from fuzzfarm.targets.frontends.pyfunction.calling import Prepared
from fuzzfarm.targets.frontends.pyfunction.old_inputs.methods import Method, Methods
from fuzzfarm.targets.frontends.pyfunction.source_code import Code, Writer
from fuzzfarm.targets.toolkit import custom_coverage, notes, remarks

MISFITS: Final = "sequences ended at a type error after arguments without hints"
NO_OBJECT: Final = (
    "the constructor rejects all generated arguments: fuzz a small subclass whose constructor "
    "builds valid ones"
)


@functools.cache
def methods_of(subject: Prepared) -> Methods:
    """Probe a class once, and return its methods."""
    return Methods(subject.name, subject.settings)


def machine(subject: Prepared) -> type[RuleBasedStateMachine]:
    """Return a state machine that constructs an object, and has one rule for each method."""
    found = methods_of(subject)
    members = {"construct": initialize(call=found.constructor.arguments)}
    members |= {f"call_{it.callee.attribute}": rule(call=it.arguments) for it in found.methods}
    steps = zip(members.items(), (found.constructor, *found.methods), strict=True)
    rules = {name: mark(_step(name, method, subject)) for (name, mark), method in steps}
    return type("Calls", (_Calls,), rules)


class _Calls(RuleBasedStateMachine):
    """The object under test. The engine takes the small values in its attributes as features."""

    has_constructed = False
    """Whether any test case of this process has got an object."""
    notes_its_steps = True
    """A request to the engine to show the notes instead of Hypothesis's account of the steps."""

    def __init__(self) -> None:
        super().__init__()
        self.instance: Any = None
        self.is_guessed = False
        """Whether the object has received an argument whose type is a guess."""
        self.was_rejected = False
        self.writer = Writer() if notes.is_recording() else None

    def perform(self, method: Method, arguments: Arguments) -> None:
        """Make one call. An error that is not a deliberate rejection propagates."""
        callee, is_first = method.callee, self.instance is None
        self.is_guessed |= method.is_guessed
        statement = self._statement(method, arguments)
        try:
            if is_first:
                self.instance = callee.make(arguments)
                type(self).has_constructed = True
            else:
                result = callee.call_on(self.instance, arguments)
                custom_coverage.reach(callee.attribute, type(result).__name__)
        except (Exception, SystemExit) as error:  # everything else is raised again
            rejection = method.verdict(error)
            if rejection is None and not (self.is_guessed and _is_misfit(error)):
                raise
            if rejection is None:
                remarks.remark(MISFITS)
            elif not self.was_rejected:  # the summary counts inputs, not calls
                remarks.reject(rejection)
            self.was_rejected = True
            if not self.has_constructed:
                remarks.untested(NO_OBJECT)
            if is_first or rejection is None:
                reject()
            statement = self._suppressed(statement)
        finally:
            notes.note("call", Code(statement))

    def _statement(self, method: Method, arguments: Arguments) -> str:
        """Return the source of a call, which may change its arguments, and note its imports."""
        writer = self.writer
        if writer is None:
            return ""
        before = {*writer.imports, *writer.setup}
        statement = writer.step(method.callee, arguments)
        for line in (*writer.imports, *writer.setup):
            if line not in before:
                notes.note("call", Code(line))
        return statement

    def _suppressed(self, statement: str) -> str:
        if self.writer is None:
            return ""
        if "import contextlib" not in self.writer.imports:
            self.writer.imports.append("import contextlib")
            notes.note("call", Code("import contextlib"))
        return f"with contextlib.suppress(Exception): {statement}"


def _step(name: str, method: Method, subject: Prepared) -> Callable[..., None]:
    def step(self: _Calls, call: Arguments) -> None:
        if subject.intercept_step is None:
            self.perform(method, call)
        else:
            subject.intercept_step(method.callee, call, method.rejections)

    step.__name__ = step.__qualname__ = name
    return step


def _is_misfit(error: BaseException) -> bool:
    """Return whether an error may come from a wrong guess. None is never among the guesses."""
    return isinstance(error, TypeError | AttributeError) and "NoneType" not in str(error)
