"""The private names of Hypothesis that this engine needs.

Hypothesis has no public way to run or shrink one test case from choices. No other module of the
farm imports private names, and `test_internals.py` detects when a release changes them.
"""

import functools
import inspect
import random
import sys
import types
from collections.abc import Callable
from typing import Any, Final

from hypothesis import control
from hypothesis.core import encode_failure
from hypothesis.internal import charmap
from hypothesis.internal.conjecture import providers
from hypothesis.internal.conjecture.choice import ChoiceNode, ChoiceT, choice_permitted
from hypothesis.internal.conjecture.data import ConjectureData, DataObserver, Status
from hypothesis.internal.conjecture.engine import ConjectureRunner, RunIsComplete
from hypothesis.internal.conjecture.providers import HypothesisProvider
from hypothesis.internal.conjecture.shrinker import sort_key
from hypothesis.internal.conjecture.utils import calc_label_from_name
from hypothesis.internal.entropy import get_seeder_and_restorer
from hypothesis.internal.escalation import InterestingOrigin
from hypothesis.internal.reflection import function_digest, nicerepr
from hypothesis.stateful import Rule, RuleStrategy

from fuzzfarm.targets.support.unpatched import unpatched

ITEM: Final = calc_label_from_name("one more from many()")
"""The label of the span of one item of a list, set or dictionary, and of the choice that ends the
collection.
"""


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
    builders = {name: getattr(charmap, name) for name in ("charmap", "intervals_from_codec")}
    vars(charmap).update({name: unpatched(builder) for name, builder in builders.items()})
    return tuple(inspect.unwrap(builder).__code__ for builder in builders.values())


__all__ = [
    "ITEM",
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
    "choice_permitted",
    "encode_failure",
    "function_digest",
    "nicerepr",
    "protect_unicode_tables",
    "providers",
    "rules_of",
    "sort_key",
    "spare_random_states",
]
