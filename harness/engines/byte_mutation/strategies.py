"""The list of all strategies, and the conditions under which a job gets each of them."""

from __future__ import annotations

import dataclasses
import functools
import os
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.engines.byte_mutation import literals
from fuzzfarm.harness.engines.byte_mutation.fragments import Fragments
from fuzzfarm.harness.engines.byte_mutation.growth import GrowthSearch
from fuzzfarm.harness.engines.byte_mutation.harvested import Harvested
from fuzzfarm.harness.engines.byte_mutation.length_control import LengthControl
from fuzzfarm.harness.engines.byte_mutation.loop import Mutation, Search
from fuzzfarm.harness.engines.byte_mutation.operands import Operands
from fuzzfarm.harness.engines.byte_mutation.own_mutators import HarnessMutator, TargetMutator
from fuzzfarm.harness.engines.byte_mutation.probes import Probes
from fuzzfarm.harness.engines.byte_mutation.scheduler import FLOOR, Strategy
from fuzzfarm.harness.engines.byte_mutation.sizes import SizeSearch
from fuzzfarm.harness.engines.byte_mutation.tokens import Recombiner
from fuzzfarm.harness.engines.byte_mutation.values import ValueMutations, WholeValues
from fuzzfarm.harness.engines.byte_mutation.words import Words
from fuzzfarm.harness.workers.instrumentation.comparing import Comparing
from fuzzfarm.harness.workers.server_guidance import Guide
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.callbacks import Callback
from fuzzfarm.targets.toolkit.generation import text_mutations
from fuzzfarm.targets.toolkit.grammar import Mutate

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.injection.steering import ProbeSteering

WITHOUT: Final = "FUZZ_WITHOUT"
"""The environment variable that names strategies to switch off, for measuring what they add."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Setup:
    """What a job offers to the strategies."""

    bytewise: Mutation
    """libFuzzer's mutations, or their counterpart in Python."""
    own: tuple[str, ...] = ()
    """The prefixes of the subject's modules."""
    seeds: Sequence[bytes] = ()
    harvest: Sequence[bytes] = ()
    """Those of the seeds that have not run yet, because they are only guesses."""
    harvest_s: float = 0.0
    dictionary: Sequence[bytes] = ()
    len_control: int = 0
    depth: int = 5
    """The number of byte-level mutations in a row."""
    grammar: Mutate | None = None
    trusts_grammar: bool = False
    """Whether the check is slow, and its bugs need inputs that parse."""
    harness: Callback | None = None
    report_operands: Callable[[object, object], None] = lambda _left, _right: None
    """A function that reports two compared values to `bytewise`."""
    server: Guide | None = None
    steering: ProbeSteering | None = None
    resized_bytes: int = 0
    """The size up to which a part is resized to a boundary."""
    growth_share: float = 0.0
    is_plain: bool = False
    """Whether only libFuzzer's mutations are wanted."""


def strategies_of(search: Search, setup: Setup) -> list[Strategy]:
    """Return the strategies of a job. The first one is always ready."""
    first, *others = _all(search, setup)
    without = os.environ.get(WITHOUT, "").split(",")
    others = [it for it in others if it.name not in without and not setup.is_plain]
    if first.name in without and others:  # it remains for when no other is ready
        first = dataclasses.replace(first, weight=1e-6, floor=1e-6)
    return [first, *others]


def _all(search: Search, setup: Setup) -> Iterator[Strategy]:
    flags = setup.harness.flags if setup.harness else {}
    comparing = Comparing(setup.own)
    operands = Operands(search, comparing, setup.server)
    if setup.harness is not None and search.subject.keeps_form:
        own = HarnessMutator(search, setup.harness, setup.report_operands)
        yield Strategy("harness mutator", _chains(search, own.mutate, setup.depth, 1), weight=20)
        if setup.harness.crossover is not None:
            yield Strategy("harness crossover", _chains(search, own.cross, 1, 1), weight=4)
        yield Strategy(
            "operands", lambda _: operands.study(), is_ready=operands.has_unstudied, weight=4
        )
    else:
        yield from _mutations(search, setup)
        if flags.get("use_cmp", 1):
            yield Strategy(
                "operands", operands.step, 1.5, is_ready=operands.is_ready, head_start_s=0.003
            )
            search.preparations["operands"] = comparing.prepare
        if flags.get("use_value_profile"):
            yield Strategy("distances", functools.partial(operands.approach, setup.bytewise), 2)
        yield from _stages(search, setup)


def _mutations(search: Search, setup: Setup) -> Iterator[Strategy]:
    """Yield the strategies that make each input with one function of its parent."""
    rng, draw = search.rng, drawing.from_random(search.rng)
    bytewise = LengthControl(search, setup.bytewise, setup.len_control)
    scale = 0.1 if setup.trusts_grammar else 0.4 if setup.grammar else 1.0
    floor = FLOOR / 4 if setup.trusts_grammar else FLOOR

    def generic(name: str, mutation: Mutation, weight: float, depth: int) -> Strategy:
        return Strategy(name, _chains(search, mutation, depth, 0), weight * scale, floor)

    def structured(mutation: Mutation, depth: int) -> Callable[[float], None]:
        whole = 0 if setup.harness else 1  # a harness may read the text as one of several values
        return functools.partial(search.mutate, mutation, depth, whole, is_near=False)

    yield Strategy("bytes", functools.partial(bytewise.step, setup.depth), 4 * scale, 5 * floor)
    if setup.grammar is not None:
        own = TargetMutator(setup.grammar, setup.bytewise, rng)
        least = 0.6 if setup.trusts_grammar else 0.3
        yield Strategy("grammar", structured(own.mutate, 3), 4, least)
        yield Strategy("blurred grammar", structured(own.blur, 2), 3 * scale, 8 * floor)
        yield Strategy("generation", structured(own.generate, 1), 1, 0.03)
    if setup.harness is not None and setup.harness.crossover is not None:
        cross = HarnessMutator(search, setup.harness, setup.report_operands).cross
        yield Strategy("harness crossover", _chains(search, cross, 1, 1))
    words, recombiner = Words(rng, setup.own, setup.dictionary), Recombiner(rng, search.pool.texts)
    for seed in setup.seeds:
        search.pool.add_text(seed)
    yield generic("words", words.with_word, 2, 3)
    yield dataclasses.replace(generic("patterns", words.with_match, 1, 2), is_ready=words.learn)
    yield generic("literals", functools.partial(literals.with_literal, draw), 0.7, 2)
    yield generic("tokens", recombiner.change_tokens, 2, 3)
    yield generic("odd text", functools.partial(text_mutations.twisted, draw), 0.4, 1)


def _stages(search: Search, setup: Setup) -> Iterator[Strategy]:
    """Yield the strategies that keep a state, and choose their parents themselves."""
    scale = 0.1 if setup.trusts_grammar else 0.4 if setup.grammar else 1.0
    fragments, values = Fragments(search), ValueMutations(search)
    examples = WholeValues(search, setup.seeds, setup.dictionary)
    if setup.harvest:
        harvested = Harvested(search, setup.harvest)
        yield Strategy("harvest", harvested.step, 6, 0.0, harvested.is_ready, setup.harvest_s)
    yield Strategy("fragments", fragments.step, 1.5 * scale, is_ready=fragments.is_ready)
    yield Strategy("values", values.step, 1, 0.03, values.is_ready)
    yield Strategy("examples", examples.step, 6, 0.1, examples.is_ready)
    if setup.steering is not None:
        probes = Probes(search, setup.steering)
        yield Strategy("injection", probes.step, 0.2, 0.02, probes.has_sinks)
        yield Strategy("planned injection", probes.step, 1, 0.04, probes.has_plans, 0.05)
    if not setup.trusts_grammar:
        sizes = SizeSearch(search, setup.own, setup.resized_bytes, setup.seeds)
        yield Strategy("sizes", sizes.resize, 0.2, 0.02)
    if setup.growth_share:
        growth = GrowthSearch(search, setup.seeds, setup.growth_share)
        yield Strategy("growth", growth.step, 0.01, setup.growth_share, growth.is_ready)


def _chains(search: Search, mutation: Mutation, depth: int, whole: int) -> Callable[[float], None]:
    return functools.partial(search.mutate, mutation, depth, whole)
