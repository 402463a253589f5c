"""Follows one test case through its steps and draws, and writes them to the case log."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import inspect
import re
import sys
import types
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from hypothesis import strategies as st

from fuzzfarm.harness.engines.choices.meaning import digests
from fuzzfarm.harness.engines.choices.meaning.origins import Origins
from fuzzfarm.harness.engines.choices.meaning.rebuilding import Supplier
from fuzzfarm.harness.engines.choices.meaning.sources import Expression
from fuzzfarm.harness.engines.choices.meaning.unpacking import unpacking_of
from fuzzfarm.harness.failures.meaning import Step, digest
from fuzzfarm.harness.workers.protocol import case_log
from fuzzfarm.harness.workers.protocol.case_log import Entry, EntryKind, RuleCall
from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection
from fuzzfarm.targets.toolkit import notes

_ASSIGNMENT: Final = re.compile(r"\s*([\w., ]+?)\s*(:[^=]*)?=[^=]")


class RunningCase:
    """One test case. Creating it replaces the previous one in the log.

    With a `supplier`, the test receives stored values instead of those that Hypothesis draws.
    """

    def __init__(self, heading: list[Entry], origins: Origins, supplier: Supplier | None) -> None:
        self._entries = [*heading]
        self._origins, self._supplier = origins, supplier
        self._data: Any = None
        self._running = ""
        self._variables: dict[str, object] = {}
        self._rule_steps: dict[int, Step] = {}
        origins.begin_test_case()
        self.write()

    def write(self) -> None:
        """Replace the log with the entries of this test case."""
        case_log.clear()
        for entry in self._entries:
            case_log.add(entry)

    def begin(
        self, test: Any, generated: dict[str, Any], supplied: Mapping[str, Any]
    ) -> dict[str, Any]:
        """Record the call of the test, and return the generated arguments that it is to get."""
        if promise := promise_of(body_of(test)):
            self._add(EntryKind.PROMISE, promise)
        for value in generated.values():
            if isinstance(value, st.DataObject):
                self._data = inspection.data_of(value)
        if test.__name__ == inspection.MACHINE_LOOP:
            if self._supplier is not None:
                self._take_over_loop(self._supplier)
            return generated
        step = Step()
        if self._data is not None:
            step = self._step_of("", (body_of(test), supplied), type(supplied.get("self")))
        if self._supplier is not None:
            draws = {name: functools.partial(generated.get, name) for name in generated}
            generated = self._supplier.begin(step, body_of(test), draws)
        for line in self._add_step(step, body_of(test), generated):
            self._add(EntryKind.ARGUMENT, line)
        return generated

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Within this context, record the notes of the test and Hypothesis's own lines."""
        add_line = functools.partial(self._add, EntryKind.LINE)
        with notes.copied_to(add_line), inspection.reports_copied_to(self._add_report):
            yield
        self._end_step()

    def draw(self, data: object, usual: Callable[[], Any]) -> Any:
        """Make a draw that is not part of another one."""
        frame = _caller(("fuzzfarm.harness.engines.",))
        if data is not self._data:
            return usual()
        if frame.f_code.co_name == inspection.MACHINE_LOOP:
            return self._draw_step(usual)
        if not frame.f_code.co_qualname.startswith("DataObject."):
            return usual()
        frame = _caller(("fuzzfarm.harness.engines.", "hypothesis."))
        line = digests.lines_of(frame.f_code.co_filename)[frame.f_lineno - 1 : frame.f_lineno]
        name = found[1] if (found := _ASSIGNMENT.match("".join(line))) else ""
        value = usual() if self._supplier is None else self._supplier.draw(name, usual)
        described = self._origins.describe(name, value, is_drawn=True)
        self._add(EntryKind.DRAW, dataclasses.asdict(described))
        return value

    @property
    def _machine(self) -> Any:
        return inspection.machine_of(self._data)

    def _add(self, kind: EntryKind, content: object) -> None:
        if isinstance(content, str):
            content = content[: case_log.LONGEST_LINE]
        self._entries.append((kind, content))
        case_log.add(self._entries[-1])

    def _add_step(self, step: Step, function: object, arguments: Mapping[str, Any]) -> list[str]:
        """Record a step, and return its arguments as `name=value`."""
        values, lines = [], []
        for name, value in arguments.items():
            if not isinstance(value, st.DataObject):
                parts = unpacking_of(function, name).names
                values.append(dataclasses.replace(self._origins.describe(name, value), parts=parts))
                is_variable = id(value) in self._origins.variables
                shown = values[-1].source if is_variable else inspection.pretty(value)
                lines.append(f"{name}={shown}")
        self._add(
            EntryKind.STEP, dataclasses.asdict(dataclasses.replace(step, arguments=tuple(values)))
        )
        return lines

    def _add_report(self, line: str) -> None:
        kind = type(self._machine)
        if line == f"state = {kind.__name__}()":
            self._origins.module = kind.__module__
            if promise := promise_of(kind):
                self._add(EntryKind.PROMISE, promise)
        if self._running and self._running in line:
            self._add(EntryKind.UNPACKS, "," in line.partition(self._running)[0])
            self._running = ""
            self._add(EntryKind.RUNNING, "")
        if not getattr(kind, "notes_its_steps", False):
            self._add(EntryKind.LINE, line)

    def _step_of(self, rule: str, code: object, owner: type) -> Step:
        digester = digests.Digester(is_code=True, owner=owner)
        text = digester.of(code)
        # The objects and attributes that the code draws from may be set up anywhere in the file.
        if digester.draw_sites and (digester.is_partial or rule):
            text = digest(text + digests.of_test_files(self._origins.module))
        return Step(rule, code=text, draw_sites=digester.draw_sites)

    def _step_of_rule(self, rule: Any) -> Step:
        if id(rule) not in self._rule_steps:
            code = (inspect.unwrap(rule.function), rule.preconditions)
            step = self._step_of(rule.function.__name__, code, type(self._machine))
            self._rule_steps[id(rule)] = step
        return self._rule_steps[id(rule)]

    def _take_over_loop(self, supplier: Supplier) -> None:
        """Answer Hypothesis's question whether the machine should stop."""
        usual = self._data.draw_boolean

        def draw_boolean(*arguments: Any, **named: Any) -> Any:
            if sys._getframe(1).f_code.co_name != inspection.MACHINE_LOOP:
                return usual(*arguments, **named)
            self._end_step()
            return not supplier.choose_rule(self._machine, self._step_of_rule)

        vars(self._data)["draw_boolean"] = draw_boolean

    def _draw_step(self, usual: Callable[[], Any]) -> Any:
        if self._supplier is None:
            self._end_step()
            rule, arguments = usual()
        else:
            rule = self._supplier.rule
            draws = {
                name: functools.partial(self._data.draw, strategy)
                for name, strategy in sorted(rule.arguments.items())
            }
            begin = functools.partial(
                self._supplier.begin, self._step_of_rule(rule), body_of(rule.function), draws
            )
            arguments = self._origins.observe(begin, is_wanted=False)
        for value in arguments.values():
            if inspection.is_bundle_reference(value):
                self._origins.variables[id(value)] = (value, Expression(_variable(value.name)))
        shown = ", ".join(
            self._add_step(self._step_of_rule(rule), body_of(rule.function), arguments)
        )
        call = RuleCall(
            data=[name for name, value in arguments.items() if isinstance(value, st.DataObject)],
            bundles=len(rule.targets),
            has_precondition=bool(rule.preconditions),
            initializers=inspection.count_initializers(self._machine),
        )
        self._add(EntryKind.RULE_CALL, call)
        self._running = f"state.{rule.function.__name__}("
        self._add(EntryKind.RUNNING, f"{self._running}{shown})")
        return rule, arguments

    def _end_step(self) -> None:
        """Give names to the values that the latest step has added to bundles."""
        everything = getattr(self._machine, inspection.BUNDLED_VALUES, {})
        results = {name: everything[name] for name in everything if name not in self._variables}
        self._variables |= results
        for name, value in results.items():
            if not _is_interned(value):
                self._origins.variables.setdefault(id(value), (value, Expression(_variable(name))))
        if results:
            self._add(EntryKind.RESULTS, [*map(_variable, results)])
        if self._supplier is not None:
            self._supplier.end([*results.values()])


def body_of(test: Any) -> Any:
    """Return the function that the user wrote. A plugin may hide an asynchronous one."""
    body = inspect.unwrap(test)
    if inspect.isfunction(body) and "pytest" in body.__module__:
        hidden = inspect.getclosurevars(body).nonlocals.values()
        return inspect.unwrap(next(filter(inspect.iscoroutinefunction, hidden), body))
    return body


def _variable(name: str) -> str:
    return re.sub(r"\W|^(?=\d)", "_", name)


def _is_interned(value: Any) -> bool:
    """Return whether a strategy could give this very object without taking it from a bundle."""
    if type(value) in (str, bytes, tuple):
        return len(value) <= 1
    return value is None or (isinstance(value, int) and -5 <= value <= 256)


def _caller(skipped: tuple[str, ...]) -> types.FrameType:
    frame = sys._getframe(1)
    while frame.f_back and str(frame.f_globals.get("__name__")).startswith(skipped):
        frame = frame.f_back
    return frame


def promise_of(function: object) -> str:
    """Return the first line of a docstring."""
    text = None if function is None else function.__doc__
    return text.strip().partition("\n")[0].strip() if isinstance(text, str) else ""
