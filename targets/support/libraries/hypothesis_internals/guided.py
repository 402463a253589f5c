"""The private names of Hypothesis that this engine needs.

Hypothesis has no public way to run or shrink one test case from choices. `self_test` checks these
names when a job is loaded. If one has changed, the job runs in the package `unguided` instead.
"""

import contextlib
import functools
import inspect
import random
import sys
import types
from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple

from hypothesis import control, core
from hypothesis.core import encode_failure
from hypothesis.internal import charmap
from hypothesis.internal.conjecture import providers
from hypothesis.internal.conjecture.choice import ChoiceNode, ChoiceT, choice_permitted
from hypothesis.internal.conjecture.data import MAX_DEPTH, ConjectureData, DataObserver, Status
from hypothesis.internal.conjecture.engine import ConjectureRunner, RunIsComplete
from hypothesis.internal.conjecture.providers import HypothesisProvider
from hypothesis.internal.conjecture.shrinker import sort_key
from hypothesis.internal.conjecture.utils import calc_label_from_name
from hypothesis.internal.entropy import get_seeder_and_restorer
from hypothesis.internal.escalation import InterestingOrigin
from hypothesis.internal.intervalsets import IntervalSet
from hypothesis.internal.reflection import function_digest, nicerepr
from hypothesis.stateful import Rule, RuleStrategy
from hypothesis.strategies._internal.lazy import unwrap_strategies

from fuzzfarm.targets.support.unpatched import unpatched

ITEM: Final = calc_label_from_name("one more from many()")
"""The label of the span of one item of a list, set or dictionary, and of the choice that ends the
collection.
"""
STEP: Final = calc_label_from_name("another state machine step")
"""The label of the span of one step of a state machine, and of the choice that ends the steps."""
TABLE_BUILDERS: Final = ("charmap", "intervals_from_codec")
"""The functions of the module `charmap` that build and cache Unicode tables."""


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


def rules_of(test: Any) -> frozenset[str]:
    """Return the rule names of the state machine that a test runs, or an empty set for any other
    test.
    """
    names = getattr(getattr(test, "__code__", None), "co_freevars", ())
    cells = dict(zip(names, getattr(test, "__closure__", None) or (), strict=True))
    cell = cells.get("state_machine_factory")
    machine: Any = None if cell is None else cell.cell_contents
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

    def reseed(self) -> None:
        """Seed all generators that Hypothesis manages, including numpy's if it was imported
        meanwhile.
        """
        if not self._has_numpy and "numpy" in sys.modules:
            self._seed, self._has_numpy = get_seeder_and_restorer()[0], True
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


@functools.cache
def protect_unicode_tables() -> tuple[types.CodeType, ...]:
    """Make Hypothesis cache its Unicode tables on the real disk; return the code that builds them.

    Building them takes seconds in the first test case that draws text, which must not count as a
    hang.
    """
    builders = {name: getattr(charmap, name) for name in TABLE_BUILDERS}
    vars(charmap).update({name: unpatched(builder) for name, builder in builders.items()})
    return tuple(inspect.unwrap(builder).__code__ for builder in builders.values())


__all__ = [
    "ITEM",
    "MAX_DEPTH",
    "STEP",
    "ChoiceNode",
    "ChoiceT",
    "ConjectureData",
    "ConjectureRunner",
    "DataObserver",
    "HypothesisProvider",
    "InterestingOrigin",
    "Rule",
    "RuleStrategy",
    "RunIsComplete",
    "Status",
    "charmap",
    "choice_permitted",
    "encode_failure",
    "nicerepr",
    "protect_unicode_tables",
    "providers",
    "rules_of",
    "sort_key",
    "spare_random_states",
    "unwrap_strategies",
]
