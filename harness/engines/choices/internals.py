"""Names of Hypothesis that it promises to nobody, and that this engine needs.

Hypothesis has no public way to run one test case from choices, nor to shrink one. What a release
changes of these shows in one test, `test_internals.py`; nothing else of the farm imports such
names.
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
"""Label of the span of one item of a list, set or dictionary, and of the choice that ends them."""


def rules_of(test: Any) -> frozenset[str]:
    """Names of the rules of the machine that a test runs; none for any other test."""
    names = getattr(getattr(test, "__code__", None), "co_freevars", ())
    cells = dict(zip(names, getattr(test, "__closure__", None) or (), strict=True))
    cell = cells.get("state_machine_factory")
    machine: Any = None if cell is None else cell.cell_contents
    if hasattr(machine, "setup_state"):  # since 6.136; `rules` before
        rules = machine.setup_state().rules
    else:
        rules = machine.rules() if hasattr(machine, "rules") else ()
    return frozenset(rule.function.__name__ for rule in rules)


class _Seeding:
    """Stand-in for Hypothesis's `PRNGSession` that never ends."""

    def __init__(self) -> None:
        self._seed: Callable[[], None] = get_seeder_and_restorer()[0]
        self._has_numpy = "numpy" in sys.modules

    def reseed(self) -> None:
        """Seed all generators that Hypothesis manages; a subject may import numpy's at any time."""
        if not self._has_numpy and "numpy" in sys.modules:
            self._seed, self._has_numpy = get_seeder_and_restorer()[0], True
        self._seed()


def spare_random_states(state: Any) -> None:
    """Have the test cases of `state` begin with seeded generators as ever, but without copies of
    their states, which take a third of a small test's time.

    Hypothesis makes them to give the old states back after each test case, and to warn of
    strategies that use the module `random`: a process that only explores one test needs neither.
    """
    vars(state)["_prng_session"] = _Seeding()  # releases without sessions never look there
    if vars(control).get("random") is random:
        vars(control)["random"] = types.SimpleNamespace(**{**vars(random), "getstate": tuple})


@functools.cache
def protect_unicode_tables() -> tuple[types.CodeType, ...]:
    """Make Hypothesis cache its Unicode tables on the real disk; return the code that builds them.

    Building them takes seconds of the first test case that draws a text, which is no hang.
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
