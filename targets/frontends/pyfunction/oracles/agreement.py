"""The oracle of `--same-as`: another function accepts the same inputs, with the same results."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from fuzzfarm.targets.frontends.pyfunction import names
from fuzzfarm.targets.frontends.pyfunction.callee import Arguments
from fuzzfarm.targets.frontends.pyfunction.contents import Content, bytes_of, text_of
from fuzzfarm.targets.frontends.pyfunction.function import Function, FunctionOutcome
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.oracles import values
from fuzzfarm.targets.frontends.pyfunction.oracles.snapshots import snapshot
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.frontends.pyfunction.source_code import Code, raised
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation, shown


class Answer(NamedTuple):
    """The outcome of one call of the function that `--same-as` names."""

    value: Any = None
    rejection: str = ""
    """The class and message of its deliberate rejection, or "" if it returned."""
    failure: str = ""
    """The reason for which there is nothing to compare, or ""."""
    text: str | None = None
    """The `repr` of a result from another process, for which `value` is only a snapshot."""
    left: Sequence[tuple[int, Any, str]] = ()
    """The position, the snapshot and the `repr` of each argument after the call."""


Ask = Callable[[Sequence[Any]], Answer]
"""A function that calls the other function with the given values."""


class Counterpart:
    """The other function, in this process."""

    def __init__(self, name: Name, settings: FunctionSettings) -> None:
        # The options that allow errors name classes of the function under test.
        self.function = Function(name, FunctionSettings(same_as=name.unpinned, own=settings.own))

    def arguments(self, given: Sequence[Any]) -> Arguments | None:
        """Return the arguments for the function's own values, or None if they do not convert."""
        plan = self.function.plan
        if len(given) != len(plan.parameters):
            raise FarmError(
                f"--same-as {self.function.callee.name} needs {len(plan.parameters)} arguments, "
                f"but the function needs {len(given)}: name a function with the same parameters"
            )
        arguments = dict(zip(plan.parameters, given, strict=True))
        if plan.main is not None and type(content := arguments[plan.main]) is Content:
            form = content.form if content.form in plan.forms else plan.forms[0]
            data = content.plain()
            if form.is_text and bytes_of(text_of(data)) != bytes_of(data):
                return None
            arguments[plan.main] = Content(form, data)
        return arguments

    def answer(self, given: Sequence[Any]) -> Answer:
        """Call the function with the values of the function under test."""
        arguments = self.arguments(given)
        if arguments is None:
            return Answer(failure="inputs not compared, because they are not valid UTF-8")
        try:
            value, rejection = self.function.outcome(arguments)
        except (Violation, FarmError):
            raise
        except (RecursionError, MemoryError):
            return Answer(failure="inputs not compared, because the other function hit a limit")
        except (Exception, SystemExit) as error:  # it did not accept the input, by whatever means
            return Answer(rejection=f"{type(error).__name__}, which may be a bug of its own")
        reason = f"{rejection.exception}: {rejection.message}" if rejection else ""
        return Answer(
            value, reason, left=[(at, snapshot(it), shown(it)) for at, it in mutable(arguments)]
        )


def mutable(arguments: Arguments) -> list[tuple[int, Any]]:
    """Return the arguments that a call may change, with their positions."""
    fixed = (Content, str, bytes, int, float, Iterator, type(None))
    return [(at, it) for at, it in enumerate(arguments.values()) if not isinstance(it, fixed)]


class Agreement:
    """The comparison with another function, which may belong to another version."""

    def __init__(self, settings: FunctionSettings, connect: Callable[[Name], Ask]) -> None:
        """Import the other function, or `connect` to its version. Raise FarmError if that fails."""
        self.name = names.counterpart(settings.same_as)
        self.counterpart = None if self.name.pin else Counterpart(self.name, settings)
        if self.counterpart is None:
            self.ask = connect(self.name)
        else:
            self.ask = self.counterpart.answer

    def check(self, arguments: Arguments, outcome: FunctionOutcome, left: Arguments) -> None:
        """Raise Violation if the other function disagrees. `left` is the arguments' later state."""
        answer = self.ask(list(arguments.values()))
        if answer.failure:
            remarks.remark(answer.failure)
            return
        theirs = answer.value if answer.text is None else Code(answer.text)
        ours = outcome.value if outcome.rejection is None else raised(outcome.rejection)
        if answer.rejection:
            theirs = Code(f"raises {answer.rejection}")
        if outcome.rejection is not None:
            summary = "" if answer.rejection else "the function rejects an input that {} accepts"
        elif answer.rejection:
            summary = "the function accepts an input that {} rejects"
        else:
            what = _difference(outcome.value, answer)
            summary = what and f"the function and {{}} return different values, {what} differs"
            state = dict(mutable(left))
            for at, copy, text in () if what else answer.left:
                if at in state and values.difference(snapshot(state[at]), copy):
                    summary = "the function and {} leave an argument in different states"
                    theirs, ours = Code(text), state[at]
        if summary:
            key = summary.format("the other")  # a crash ID does not depend on the options
            raise Violation(summary.format(self.name), key=key, expected=theirs, actual=ours)


def _difference(value: Any, answer: Answer) -> str:
    if answer.text is not None:
        return values.difference(snapshot(value), answer.value)
    if values.is_equal(value, answer.value):
        return ""
    return values.difference(snapshot(value), snapshot(answer.value))
