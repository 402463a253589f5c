"""Tests `inspection` and `process`, which tolerate a changed name, so that no run would show it.

The choices engine tests the other modules by using them. `fuzz doctor` runs all of these tests.
"""

from __future__ import annotations

import sys
import types
from typing import Any

from hypothesis import given, note, settings
from hypothesis import strategies as st
from hypothesis.internal.conjecture import providers
from hypothesis.stateful import Bundle, RuleBasedStateMachine, initialize, rule

from fuzzfarm.targets.support.libraries.hypothesis_internals import guided, inspection, process
from fuzzfarm.targets.support.libraries.mismatches import expect


def run() -> None:
    """Raise an exception unless both modules work. This changes Hypothesis's global state."""
    _check_constants()
    _check_test_case()
    _check_machine()
    expect(process.unicode_table_builders(), "finding the builders of Unicode tables")


def _check_constants() -> None:
    searched = set()

    class Watched(types.ModuleType):
        def __getattr__(self, name: str) -> Any:
            if name == "__file__":
                searched.add(self.__name__)
            raise AttributeError(name)

    sys.modules["ignored_sample"] = Watched("ignored_sample")
    process.ignore_constants_of(list(sys.modules.values()))
    sys.modules["searched_sample"] = Watched("searched_sample")
    providers._get_local_constants()
    expect(searched == {"searched_sample"}, "ignoring the constants of a module")


def _check_test_case() -> None:
    lines: list[str] = []
    drawn: list[object] = []
    lists: Any = st.builds(list)

    def noting(usual: Any) -> Any:
        def draw(data: object, strategy: object, *more: Any, **named: Any) -> Any:
            drawn.append(strategy)
            return usual(data, strategy, *more, **named)

        return draw

    @settings(database=None, deadline=None)
    @given(data=st.data())
    def test(data: st.DataObject) -> None:
        data.draw(lists)
        data.draw(st.integers())
        expect(inspection.choices_since(inspection.data_of(data), 0) == [7], "reading choices")
        with inspection.reports_copied_to(lines.append):
            note(inspection.pretty(len))

    undo = inspection.wrap_draws(noting)
    guided.executor_of(guided.state_of(test))(guided.ConjectureData.for_choices([7]), is_final=True)
    undo()
    expect(lists in drawn, "observing draws")
    expect(lines == ["len"], "printing a value")
    expect(list(inspection.strategies_of(test)) == ["data"], "reading a test's strategies")
    unwrapped = inspection.without_lazy_wrappers
    expect(inspection.calls_functions(unwrapped(lists)), "recognizing `builds`")
    expect(inspection.picks_existing_value(unwrapped(st.just([]))), "recognizing `just`")


def _check_machine() -> None:
    class Stack(RuleBasedStateMachine):
        items: Any = Bundle("items")

        @initialize(target=items)
        def fill(self) -> int:
            return 1

        @rule(item=items)
        def read(self, item: int) -> None:
            """Do nothing, because the machine is only inspected."""

    machine = Stack()
    names = [step.function.__name__ for step in inspection.steps_of(Stack)]
    expect(names == ["read", "fill"], "listing the steps of a state machine")
    expect(inspection.count_initializers(machine) == 1, "counting `initialize` rules")
    expect(getattr(machine, inspection.BUNDLED_VALUES) == {}, "reading bundles")
    loop = inspection.machine_test(Stack, settings()).hypothesis.inner_test
    expect(loop.__name__ == inspection.MACHINE_LOOP, "recognizing a state machine")
    expect(inspection.machine_factory_of(loop) is Stack, "finding the class of a state machine")
