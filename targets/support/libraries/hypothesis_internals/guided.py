"""Runs single test cases from choices, as Hypothesis's own `fuzz_one_input` does.

The engine also works with the exported types directly, because a wrapper would slow each draw.
No code under test runs below a frame of this module, so an error there shows a changed Hypothesis.
"""

import contextlib
import functools
import inspect
import random
import sys
import types
from collections.abc import Callable, Iterator, Sized
from typing import Any, Final, NamedTuple

from hypothesis import control, core
from hypothesis.core import encode_failure
from hypothesis.database import choices_from_bytes, choices_to_bytes
from hypothesis.internal import charmap, entropy
from hypothesis.internal.conjecture import providers
from hypothesis.internal.conjecture.choice import ChoiceNode, ChoiceT, choice_permitted
from hypothesis.internal.conjecture.data import MAX_DEPTH, ConjectureData, DataObserver, Status
from hypothesis.internal.conjecture.providers import HypothesisProvider
from hypothesis.internal.conjecture.shrinker import sort_key
from hypothesis.internal.conjecture.utils import calc_label_from_name
from hypothesis.internal.entropy import get_seeder_and_restorer
from hypothesis.internal.escalation import InterestingOrigin
from hypothesis.internal.intervalsets import IntervalSet
from hypothesis.internal.reflection import function_digest, nicerepr
from hypothesis.reporting import with_reporter
from hypothesis.stateful import Rule, RuleBasedStateMachine, RuleStrategy
from hypothesis.strategies._internal.lazy import unwrap_strategies

from fuzzfarm.targets.support.unpatched import unpatched

ITEM: Final = calc_label_from_name("one more from many()")
"""The label of the span of one item of a list, set or dictionary, and of the choice that ends the
collection.
"""
STEP: Final = calc_label_from_name("another state machine step")
"""The label of the span of one step of a state machine, and of the choice that ends the steps."""
MACHINE_ATTRIBUTES: Final = frozenset(RuleBasedStateMachine.__init__.__code__.co_names)
"""The attributes that Hypothesis itself uses to run a state machine."""
CHOICE, DISCARDED, KEPT = 3, 1, 2
"""The marks in the trail of `span_record_of` for a choice, and for the two ends of a span."""
LABELS: Final = 4
"""The lowest mark that starts a span. The excess over it is the index of the span's label."""
_RULE_TIME: Final = "execute:rule:"


class RuleLog(dict[str, float]):
    """A replacement for Hypothesis's table of time per rule that also records the rules in
    order."""

    def __init__(self, picks: Sized = ()) -> None:
        super().__init__()
        self._picks = picks
        self.order: list[str] = []
        self.ends: list[int] = []
        """The length that `picks` had after each step."""

    def __missing__(self, _key: str) -> float:
        return 0.0  # a `defaultdict` would store it, and so record a rule's first step twice

    def __setitem__(self, key: str, value: float) -> None:
        super().__setitem__(key, value)
        if key.startswith(_RULE_TIME):
            self.order.append(key.removeprefix(_RULE_TIME))
            self.ends.append(len(self._picks))

    def attach(self, data: ConjectureData) -> None:
        """Receive the steps of a test case that has yet to run."""
        data._stateful_run_times = self


def random_of(provider: HypothesisProvider) -> random.Random | None:
    """Return the generator from which a provider draws."""
    return provider._random


class Parts(NamedTuple):
    """The `@given` function of a call, with its strategies and the arguments of the call."""

    function: Any
    strategies: dict[str, Any]
    arguments: tuple[Any, ...]
    named: dict[str, Any]


def parts_of(state: Any) -> Parts:
    """Return the parts of the call that a `StateForActualGivenExecution` runs."""
    stuff = state.stuff
    return Parts(state.wrapped_test, stuff.given_kwargs, stuff.args, stuff.kwargs)


def executor_of(state: Any) -> Callable[..., Any]:
    """Return the function that runs one `ConjectureData` of a call. `is_final` enables notes."""
    execute: Callable[..., Any] = state.execute_once
    return execute


def printing_options(state: Any) -> dict[str, bool]:
    """Return the options with which the executor of a call reports the test's arguments."""
    parameters = inspect.signature(state.execute_once).parameters
    # Hypothesis renamed the parameter `print_example` in 2026, so match it by prefix.
    return {name: True for name in parameters if name.startswith("print_")}


def prints_arguments(state: Any) -> bool:
    """Return whether a call reports its arguments. A state machine reports its steps instead."""
    return bool(state.print_given_args)


def database_of(state: Any) -> tuple[Any, bytes]:
    """Return the example database of a call, which may be None, and the call's key in it."""
    key = getattr(state.wrapped_test, "_hypothesis_internal_database_key", None)
    return state.settings.database, function_digest(state.test) if key is None else key


def fixed_random(state: Any) -> random.Random | None:
    """Return the generator of a call that has a seed or is derandomized, and otherwise None."""
    seeds = (state.wrapped_test._hypothesis_internal_use_seed, core.global_force_seed)
    is_fixed = state.settings.derandomize or any(seed is not None for seed in seeds)
    return state.random if is_fixed else None


def draw_text(data: Any, alphabet: str) -> str:
    """Draw a string from `st.data()` without loading the Unicode tables, as `st.text` would."""
    return str(data.conjecture_data.draw_string(IntervalSet.from_string(alphabet)))


@contextlib.contextmanager
def without_traces() -> Iterator[None]:
    """Within this context, run test cases that leave this process as it was.

    Hypothesis does not search modules for constants, which is slow and writes files.
    """
    state, module, constants = random.getstate(), vars(control).copy(), vars(providers).copy()
    if "_get_local_constants" in constants and "_local_constants" in constants:
        vars(providers)["_get_local_constants"] = lambda: constants["_local_constants"]
    try:
        yield
    finally:
        vars(providers).update({name: it for name, it in constants.items() if callable(it)})
        vars(control).update(module)
        random.setstate(state)


def closure_of(function: Any) -> dict[str, Any]:
    """Return the variables that a function takes from the functions around it."""
    names = getattr(getattr(function, "__code__", None), "co_freevars", ())
    found = {}
    for name, cell in zip(names, getattr(function, "__closure__", None) or (), strict=True):
        with contextlib.suppress(ValueError):  # the variable has no value yet
            found[name] = cell.cell_contents
    return found


def state_of(test: Any) -> Any:
    """Return the `StateForActualGivenExecution` of a `@given` test without further arguments."""
    return closure_of(test.hypothesis.fuzz_one_input)["state"]


def span_record_of(data: ConjectureData) -> Any:
    """Return the record of a test case's spans, with its `trail` and its `labels`."""
    return vars(data)["_ConjectureData__span_record"]


def skip_exceptions() -> tuple[type[BaseException], ...]:
    """Return the exception types with which the loaded test frameworks skip a test."""
    return tuple(vars(core)["skip_exceptions_to_reraise"]())


def rules_of(test: Any) -> frozenset[str]:
    """Return the rule names of a test's state machine, or an empty set for any other test."""
    machine: Any = closure_of(test).get("state_machine_factory")
    if hasattr(machine, "setup_state"):  # since Hypothesis 6.136
        rules = machine.setup_state().rules
    else:
        rules = machine.rules() if hasattr(machine, "rules") else ()
    return frozenset(rule.function.__name__ for rule in rules)


class _Seeding:
    """A replacement for Hypothesis's `PRNGSession` that never restores the earlier random
    states."""

    def __init__(self) -> None:
        self._seed: Callable[[], None] = get_seeder_and_restorer()[0]
        self._has_numpy = "numpy" in sys.modules
        # In releases without sessions, a seeder rejects a second call before it has restored.
        self._is_reusable = hasattr(entropy, "PRNGSession")

    def reseed(self) -> None:
        """Seed all generators that Hypothesis manages, including numpy's if it was imported
        meanwhile.
        """
        has_numpy = "numpy" in sys.modules
        if has_numpy != self._has_numpy or not self._is_reusable:
            self._seed, self._has_numpy = get_seeder_and_restorer()[0], has_numpy
        self._seed()


def spare_random_states(state: Any) -> None:
    """Stop Hypothesis from copying random states, which takes a third of a small test's time.

    Test cases still start with seeded generators. Hypothesis uses the copies to restore the states
    after each test case, and to warn about strategies that use the module `random`. A process that
    only fuzzes one test needs neither.
    """
    vars(state)["_prng_session"] = _Seeding()  # releases without sessions ignore this
    if vars(control).get("random") is random:
        vars(control)["random"] = types.SimpleNamespace(**{**vars(random), "getstate": tuple})


def reseed(state: Any) -> None:
    """Seed the random generators for a test case, if `spare_random_states` has prepared that."""
    if session := vars(state).get("_prng_session"):
        session.reseed()


def table_builders() -> dict[str, Any]:
    """Return the functions that build and cache Unicode tables, by name."""
    return {name: getattr(charmap, name) for name in ("charmap", "intervals_from_codec")}


@functools.cache
def protect_unicode_tables() -> tuple[types.CodeType, ...]:
    """Make Hypothesis cache its Unicode tables on the real disk; return the code that builds them.

    Building them takes seconds in the first test case that draws text, which must not count as a
    hang.
    """
    builders = table_builders()
    vars(charmap).update({name: unpatched(builder) for name, builder in builders.items()})
    return tuple(inspect.unwrap(builder).__code__ for builder in builders.values())


__all__ = [
    "ITEM",
    "MAX_DEPTH",
    "STEP",
    "ChoiceNode",
    "ChoiceT",
    "ConjectureData",
    "DataObserver",
    "HypothesisProvider",
    "InterestingOrigin",
    "Rule",
    "RuleStrategy",
    "Status",
    "choice_permitted",
    "choices_from_bytes",
    "choices_to_bytes",
    "encode_failure",
    "nicerepr",
    "protect_unicode_tables",
    "rules_of",
    "sort_key",
    "spare_random_states",
    "unwrap_strategies",
    "with_reporter",
]
