"""Checks that direct execution draws what the installed Hypothesis draws from the same choices."""

from __future__ import annotations

import functools
import random
import traceback
from typing import Any, Final

from hypothesis import given, settings, stateful
from hypothesis import strategies as st

from fuzzfarm.harness.engines.choices import cases, guidance, self_test
from fuzzfarm.harness.engines.choices.direct.catalog import Catalog
from fuzzfarm.harness.engines.choices.direct.draws import Style
from fuzzfarm.harness.engines.choices.direct.runner import DirectRunner
from fuzzfarm.harness.workers.instrumentation import omissions
from fuzzfarm.targets.support.libraries.hypothesis_internals import calls, inspection
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import ConjectureData, Status
from fuzzfarm.targets.support.libraries.mismatches import expect
from fuzzfarm.targets.support.stored_choices import choices_from_bytes
from fuzzfarm.targets.support.unpatched import unpatched

_CASES: Final = 3
_ATTEMPTS: Final = 20


@functools.cache
@unpatched
def passes() -> bool:
    """Return whether tests can run directly, and report the reason if they cannot."""
    try:
        run()
    except Exception as error:  # any private name may have changed
        traceback.print_exc()  # for the worker's log
        omissions.report("direct", [f"Hypothesis {guidance.version()}"], guidance.reason_of(error))
        return False
    return True


def run() -> None:
    """Raise an exception unless both ways of running agree."""
    with self_test.isolated() as options:
        for make in (_values_test, _machine_test):
            seen: list[object] = []
            _compare(cases.of_test(make(options, seen)), seen)


def _compare(case: cases.Case, seen: list[object]) -> None:
    runner = DirectRunner(Catalog(random.Random(0)))
    passed = 0
    case.own_process()
    with calls.batch(case.state):
        for _ in range(_ATTEMPTS):
            result = runner.run(case, runner.draws(Style(growth=2, reuse=0)))
            if isinstance(result.error, Exception):
                raise result.error
            direct = [*seen]
            seen[:] = []
            if result.status is not Status.VALID:
                continue
            data = ConjectureData.for_choices(choices_from_bytes(result.code) or ())
            is_same = case.execute(data) is result.status and cases.stored(data) == result.code
            expect(is_same and seen == direct, "drawing directly")
            again = runner.run(case, runner.scripted(data.choices))
            expect(again.code == result.code and seen == direct * 2, "reading choices")
            passed += 1
            seen.clear()
            if passed == _CASES:
                break
    expect(passed, "calling a test directly")


def _values_test(options: settings, seen: list[object]) -> Any:
    digits = st.integers(0, 9)
    mapped = digits.filter(lambda digit: digit % 5).map(str) | st.sampled_from("ab")

    @options
    @given(
        st.dictionaries(st.booleans(), st.builds(dict, item=mapped), min_size=1),
        st.recursive(st.none(), lambda inner: st.tuples(inner, inner), max_leaves=3),
        st.data(),
    )
    def test(table: object, tree: object, data: st.DataObject) -> None:
        seen.extend([table, tree, data.draw(st.lists(st.binary(max_size=2), max_size=2))])
        seen.append(data.draw(st.lists(digits, min_size=2, max_size=2)))

    return test


def _machine_test(options: settings, seen: list[object]) -> Any:
    class Stack(stateful.RuleBasedStateMachine):
        items: Any = stateful.Bundle("items")

        @stateful.initialize(target=items, first=st.integers(0, 9))
        def fill(self, first: int) -> Any:
            return stateful.multiple(*range(first, first + 4))

        @stateful.rule(item=stateful.consumes(items), flag=st.booleans())
        def take(self, item: int, flag: bool) -> None:
            seen.append((item, flag))

        @stateful.precondition(bool)
        @stateful.rule()
        def wait(self) -> None:
            seen.append(None)

        @stateful.invariant()
        def look(self) -> None:
            seen.append("look")

    return inspection.machine_test(Stack, settings(options, stateful_step_count=4))
