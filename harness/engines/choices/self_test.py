"""A test of the guided path against the installed Hypothesis, which runs when a job is loaded.

It runs, records, mutates, replays, prints and shrinks test cases of two tiny tests. That detects a
missing name, a changed signature and a changed behavior alike.
"""

from __future__ import annotations

import contextlib
import mmap
import random
import warnings
from collections.abc import Iterator
from typing import Any, Final

from hypothesis import HealthCheck, Phase, example, given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, get_state_machine_test, rule

from fuzzfarm.harness.engines.choices import cases, internals, printing, shrink
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.engines.choices.lean_data import LeanData
from fuzzfarm.harness.engines.choices.plain_runs import PlainRuns
from fuzzfarm.harness.engines.choices.provider import Recorder
from fuzzfarm.harness.engines.choices.trees import tree_of
from fuzzfarm.harness.protocol import last_input
from fuzzfarm.harness.protocol.outlines import Outline
from fuzzfarm.targets.frontends.pytest.calls import Call, Calls, Interceptor
from fuzzfarm.targets.support.stored_choices import choices_to_bytes
from fuzzfarm.targets.support.unpatched import Patches

_CHOICES: Final = (7, 0.5, b"x", "b", True, True, False)
_VALUE: Final = (7, 0.5, b"x", "b", [True])
_STEPS: Final = 2


class MismatchError(Exception):
    """Hypothesis does not behave as the engine expects."""


class _PlantedError(Exception):
    """The failure of the test that is shrunk."""


def run(*, of_suite: bool) -> None:
    """Raise an exception of any type unless the engine works with the installed Hypothesis."""
    options = settings(
        database=None,
        deadline=None,
        max_examples=1,
        stateful_step_count=2,
        phases=(Phase.explicit, Phase.generate),
        suppress_health_check=list(HealthCheck),
    )
    with warnings.catch_warnings(), internals.without_traces(), _machine_base_restored():
        warnings.simplefilter("ignore")
        LeanData.is_usable = _is_lean_data_faithful(options)
        _check_values(options)
        _check_machine(options)
        _check_shrinking(options)
        if of_suite:
            _check_interception(options)
            _check_plain_runs(options)


def _expect(holds: object, what: str) -> None:
    if not holds:
        raise MismatchError(f"{what} does not work")


def _explorer(case: cases.Case, memory: mmap.mmap) -> Explorer:
    def keep(error: BaseException, _data: object) -> None:
        raise error

    explorer = Explorer(case, Feedback(), random.Random(0), keep)
    explorer.recorder = lambda: Recorder(memory, 1)
    return explorer


@contextlib.contextmanager
def _machine_base_restored() -> Iterator[None]:
    """Remove what Hypothesis caches on the base class of all state machines during the block.

    The first machine fixes the settings that all later ones inherit. The project's machines must
    get those of the project's profile, which has not been loaded yet.
    """
    before = set(vars(RuleBasedStateMachine))
    try:
        yield
    finally:
        for name in vars(RuleBasedStateMachine).keys() - before:
            delattr(RuleBasedStateMachine, name)


def _is_lean_data_faithful(options: settings) -> bool:
    """Return whether Hypothesis's own class repeats the test cases that `LeanData` generates."""
    seen: list[object] = []
    numbers = st.integers(0, 9).filter(lambda number: number % 3).map(str)

    @options
    @given(st.sets(numbers | st.booleans(), min_size=1, max_size=3), st.binary(max_size=2))
    def test(items: set[object], raw: bytes) -> None:
        seen.append((items, raw))

    case, rng = cases.of_test(test), random.Random(0)
    try:
        for _ in range(_STEPS):
            lean = LeanData(random=rng)
            case.execute(lean)
            usual = internals.ConjectureData.for_choices(lean.choices)
            case.execute(usual)
            if (tree_of(lean).tokens, lean.length) != (tree_of(usual).tokens, usual.length):
                return False
    except Exception:  # whatever has changed, the engine also works without this class
        return False
    return bool(seen) and seen[::2] == seen[1::2]


def _check_values(options: settings) -> None:
    seen: list[object] = []

    @options
    @given(st.data())
    def test(data: st.DataObject) -> None:
        number, real = data.draw(st.integers(0, 999)), data.draw(st.floats(0, 1))
        raw, text = data.draw(st.binary()), internals.draw_text(data, "ab")
        seen.append((number, real, raw, text, data.draw(st.lists(st.booleans()))))

    case, memory = cases.of_test(test), mmap.mmap(-1, 1 << 16)
    explorer = _explorer(case, memory)
    data = internals.ConjectureData.for_choices(_CHOICES, observer=Recorder(memory, 1))
    _expect(case.execute(data) is internals.Status.VALID and seen == [_VALUE], "replaying choices")
    stored = choices_to_bytes(_CHOICES)
    _expect(cases.stored(data) == stored == last_input.of(memory), "recording choices")
    data.freeze()
    explorer.attempt(tree_of(data).tokens)
    _expect(seen == [_VALUE, _VALUE], "supplying choices")
    explorer.attempt(())
    for _ in range(_STEPS):
        explorer.step()
    lines: list[object] = []
    case.describe(stored, lines.append)
    _expect("b'x'" in str(lines[:-1]), "printing a test case")
    _expect(isinstance(lines[-1], Outline) and lines[-1].lists, "finding the items of a list")
    overrun = case.execute(internals.ConjectureData.for_choices(_CHOICES[:1]))
    _expect(overrun is internals.Status.OVERRUN, "ending a test case")


def _check_machine(options: settings) -> None:
    class Counter(RuleBasedStateMachine):
        total = 0

        @rule(amount=st.integers(0, 9))
        def add(self, amount: int) -> None:
            self.total += amount

    case = cases.of_test(get_state_machine_test(Counter, settings=options))
    case.own_process()
    _expect(case.rules == {"add"}, "listing the rules of a state machine")
    explorer = _explorer(case, mmap.mmap(-1, 1 << 16))
    data = explorer.attempt(())
    _expect(data and explorer.pool.has_seen(("step", "add")), "following a state machine")
    lines: list[Any] = []
    case.narrate(data.choices if data else (), lines.append)
    _expect(lines[-1].steps and next(iter(lines[-1].spare)), "finding the steps of a state machine")


def _check_shrinking(options: settings) -> None:
    @options
    @given(st.integers(0, 9))
    def test(_number: int) -> None:
        raise _PlantedError

    best = shrink.shrink(cases.of_test(test), (1,), lambda *_: True, lambda: False)
    _expect(best and best.choices == (0,), "shrinking")


def _check_plain_runs(options: settings) -> None:
    seen: list[bool] = []

    @options
    @given(st.booleans())
    def test(flag: bool) -> None:
        seen.append(flag)

    memory = mmap.mmap(-1, 1 << 16)
    runs = PlainRuns(_explorer(cases.of_test(test), memory).adopt, random.Random(0), 5)
    runs.run(lambda: False)
    _expect(seen == [False], "pausing Hypothesis's engine")
    runs.run(lambda: True)
    is_recorded = last_input.of(memory) == choices_to_bytes((True,))
    _expect(runs.is_exhausted and is_recorded, "resuming Hypothesis's engine")


def _check_interception(options: settings) -> None:
    seen: list[int] = []
    lines: list[object] = []

    @options
    @example(number=1)
    @given(number=st.integers(0, 9))
    def test(fixture: int, number: int) -> None:
        seen.append(fixture + number)

    @options
    @given(st.none())
    def left_out(_nothing: None) -> None:
        seen.append(0)

    def body(call: Call) -> None:
        with printing.examples(call.state, lines.append):
            cases.Case(call.state).replay((2,))
        internals.database_of(call.state)
        internals.fixed_random(call.state)
        lines.append(internals.parts_of(call.state).named)

    interceptor = Interceptor(Patches())
    with contextlib.closing(interceptor):
        interceptor.install()
        interceptor.calls = Calls(lambda _: None, lambda _: False, is_plain=False)
        left_out()
        interceptor.calls = Calls(body, lambda _: True, is_plain=False)
        test(fixture=10)
    _expect(seen == [11, 12], "replacing Hypothesis's engine")
    _expect(lines == ["@example(number=2)", {"fixture": 10}], "reading a test's arguments")
    _expect(printing.reproduce_failure((2,)), "encoding a failure")
    for name in internals.TABLE_BUILDERS:
        _expect(callable(getattr(internals.charmap, name)), "caching Unicode tables")
