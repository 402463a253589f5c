"""Names of Hypothesis that it promises to nobody, and that this engine needs.

Hypothesis has no public way to run one test case from choices, nor to shrink one. What a release
changes of these shows in one test, `test_internals.py`; nothing else of the farm imports such
names.
"""

from typing import Any, Final

from hypothesis.core import encode_failure
from hypothesis.internal.conjecture import providers
from hypothesis.internal.conjecture.choice import ChoiceNode, ChoiceT, choice_permitted
from hypothesis.internal.conjecture.data import ConjectureData, DataObserver, Status
from hypothesis.internal.conjecture.engine import ConjectureRunner, RunIsComplete
from hypothesis.internal.conjecture.providers import HypothesisProvider
from hypothesis.internal.conjecture.shrinker import sort_key
from hypothesis.internal.conjecture.utils import calc_label_from_name
from hypothesis.internal.escalation import InterestingOrigin
from hypothesis.internal.reflection import function_digest, nicerepr
from hypothesis.stateful import Rule, RuleStrategy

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
    "providers",
    "rules_of",
    "sort_key",
]
