"""Supplies the stored values of a test case to a test whose choices now mean something else."""

from __future__ import annotations

import collections
import contextlib
from collections.abc import Callable, Mapping
from typing import Any

from hypothesis import reject
from hypothesis import strategies as st

from fuzzfarm.harness.engines.choices.meaning.digests import Digester
from fuzzfarm.harness.engines.choices.meaning.origins import Origins
from fuzzfarm.harness.engines.choices.meaning.sources import rebuilt
from fuzzfarm.harness.engines.choices.meaning.unpacking import unpacking_of
from fuzzfarm.harness.failures.meaning import Meaning, Step, Value
from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection
from fuzzfarm.targets.toolkit import caveats


def report_change(reason: str) -> None:
    """Record that a pass of this replay shows nothing. A failure still counts."""
    caveats.add(caveats.Kind.TEST_CHANGED, reason)


class Supplier:
    """The stored steps that one test case has still to make."""

    def __init__(self, meaning: Meaning, origins: Origins, *, is_strict: bool) -> None:
        self._origins = origins
        self._is_strict = is_strict
        self._steps = collections.deque(meaning.steps)
        self._step = Step()
        self._draws: list[Value] = []
        self._has_same_draw_sites = self._has_same_rules = True
        self._is_frozen = False
        """Whether the machine keeps the rules of a release, however its helpers have changed."""
        self._variables: dict[str, object] = {}
        self._missing: set[str] = set()
        """The variables that got no value, because their rules now return fewer."""
        self.rule: Any = None
        """The rule that `choose_rule` has found."""

    def begin(
        self, now: Step, function: object, parameters: Mapping[str, Callable[[], Any]]
    ) -> dict[str, Any]:
        """Return the arguments of the next step. Each parameter has a function that draws one."""
        self._step = step = self._steps.popleft() if self._steps else Step()
        self._draws = [*step.draws]
        self._has_same_draw_sites = self._is_frozen or step.draw_sites == now.draw_sites
        stored = {value.name: value for value in step.arguments}
        gone = [value for value in step.arguments if value.name not in parameters]
        arguments = {}
        for name, draw in parameters.items():
            if name in stored:
                value = self._value(stored[name], draw)
                arguments[name] = unpacking_of(function, name).reordered(value, stored[name].parts)
                continue
            arguments[name] = drawn = draw()
            if isinstance(drawn, st.DataObject):
                continue
            for candidate in gone:  # the parameter may have been renamed
                with contextlib.suppress(LookupError):
                    if not _is_exactly(candidate, drawn):
                        arguments[name] = _of_type(self._rebuilt(candidate), drawn)
                    gone.remove(candidate)
                    break
            else:
                report_change(f"it has the new parameter `{name}`")
        if gone:
            report_change(f"it no longer has the parameter `{gone[0].name}`")
        return arguments

    def draw(self, name: str, usual: Callable[[], Any]) -> Any:
        """Return the value for a draw of the running step."""
        candidates = [value for value in self._draws if value.name == name]
        if self._has_same_draw_sites:
            candidates = candidates or self._draws
        elif not (candidates and name):
            report_change("it draws further values")
        if not candidates:
            return usual()
        value = candidates[0]
        self._draws.remove(value)
        return self._value(value, usual)

    def end(self, results: list[object]) -> None:
        """End the running step, which has added these values to bundles."""
        if self._draws and not self._has_same_draw_sites:
            report_change("it no longer draws all stored values")
        self._variables.update(zip(self._step.results, results, strict=False))
        self._missing.update(self._step.results[len(results) :])
        self._step = Step()
        self._draws = []

    def choose_rule(self, machine: Any, step_of: Callable[[Any], Step]) -> bool:
        """Find the rule for the next stored step, and return whether there is one."""
        rules = inspection.next_rules(machine)
        self._is_frozen = getattr(machine, "has_frozen_rules", False)
        while self._steps:
            step = self._steps[0]
            found = [rule for rule in rules if rule.function.__name__ == step.rule]
            found = found or [rule for rule in rules if step_of(rule).code == step.code]
            if not found and inspection.count_initializers(machine):
                self.rule = rules[0]
                report_change(f"it has the new first step `{self.rule.function.__name__}`")
                self._steps.appendleft(Step())
                return True
            if len(found) != 1:
                report_change(f"it no longer has the rule `{step.rule}`")
            elif self._is_possible(step, found[0], machine, step_of(found[0])):
                self.rule = found[0]
                return True
            self._missing.update(self._steps.popleft().results)
        return False

    def _is_possible(self, step: Step, rule: Any, machine: Any, now: Step) -> bool:
        """Return whether a step can be made. A fix may rule it out, but an edit must not."""
        self._has_same_rules &= self._is_frozen or now.code == step.code
        has_arguments = self._missing.isdisjoint(value.source for value in step.arguments)
        if has_arguments and all(holds(machine) for holds in rule.preconditions):
            return True
        if not self._has_same_rules:
            report_change(f"the step `{step.rule}` is no longer possible")
        return False

    def _rebuilt(self, value: Value) -> Any:
        return self._origins.observe(lambda: rebuilt(value, self._variables))

    def _value(self, value: Value, draw: Callable[[], Any]) -> Any:
        if not self._is_strict and (value.is_guess or not value.source):
            # A copy would not do for an object that the code recognizes by its identity.
            with contextlib.suppress(LookupError):
                return self._origins.sampled_like(value)
        with contextlib.suppress(LookupError):
            return self._rebuilt(value)
        drawn = draw()
        if self._is_strict or not _is_exactly(value, drawn):
            report_change(f"the stored value of `{value.name or 'a draw'}` cannot be rebuilt")
            reject()
        return drawn


def _is_exactly(value: Value, drawn: object) -> bool:
    digester = Digester()
    return digester.of(drawn) == value.state and not digester.is_partial


def _of_type(value: object, model: object) -> object:
    if type(value) is not type(model):
        raise LookupError("the types differ")
    return value
