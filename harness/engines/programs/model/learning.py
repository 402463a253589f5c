"""Learns which of the proposed properties hold, and applies those to further programs."""

from __future__ import annotations

import collections
import dataclasses
import itertools
import types
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.programs.model.candidates import PossibleProperty, candidates
from fuzzfarm.harness.engines.programs.model.causes import Feature, features_of
from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable, KnownProgram
from fuzzfarm.harness.engines.programs.rules import Rule
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    REF,
    Program,
    Property,
    Step,
)
from fuzzfarm.targets.support.effort import clock

FEWEST_RECORDED, FEWEST_GENERATED, MOST_TRIED = 3, 10, 60
"""The numbers of calls for which a property must hold, and the number on which it is tried."""
MOST_UNFIT: Final = 12
"""The number of calls after which a property is given up if it has held for none."""
CANDIDATE_S: Final = 0.03
"""The effort after which no further calls are tried, if there are enough."""
TOLERATED: Final = 0.15
"""The share of calls that may contradict a property, whose violations are then possible bugs."""
_DEMANDED: Final = ("len", "reversed", "hash", properties.EQUALITY, properties.EQUAL_HASHES)
"""The properties that Python's data model demands of every class."""

Try = Callable[[Program], bool | None]
"""A function that returns whether a program's property holds, or None if it does not apply."""


@dataclasses.dataclass(slots=True)
class Learned:
    """A property that holds."""

    candidate: PossibleProperty
    evidence: str
    doubt: Rule | None
    features: set[Feature]
    """The callables and options of the programs for which it held."""

    def applies_after(self, step: Step) -> bool:
        """Return whether a program may end with a step. Shrinking may remove the right one."""
        about = self.candidate.about
        return not isinstance(about, KnownCallable) or about.member.key == step.key


class Properties:
    """The properties that one worker has learned."""

    def __init__(self, knowledge: Knowledge, is_wanted: Callable[[Property], bool]) -> None:
        self._knowledge, self._is_wanted = knowledge, is_wanted
        self.learned: dict[str, Learned] = {}
        self._refuted: set[str] = set()
        self._supported: set[str] = set()
        """The properties that have held for at least one recorded call."""
        self._about: dict[object, list[Property]] = collections.defaultdict(list)
        self._makers: dict[object, list[KnownCallable]] = collections.defaultdict(list)
        """For each class, its methods and the callables that have returned one of its objects."""
        self.exceptions: list[Program] = []
        """The programs that have contradicted a property which otherwise holds."""

    def learn(self, attempt: Try, *, is_recorded: bool) -> Iterator[None]:
        """Try each proposal that is still open, on the recorded or the generated calls."""
        self._makers.clear()
        for known in self._knowledge.callables():
            for kind in {*known.returns, known.member.owner}:
                self._makers[kind].append(known)
        for candidate in [*candidates(self._knowledge)]:
            prop = candidate.prop
            label = properties.label(prop)
            is_open = label not in self.learned and label not in self._refuted
            if is_open and not self._is_implied(prop) and self._is_wanted(prop):
                self._try(candidate, attempt, is_recorded=is_recorded)
                yield

    def _is_implied(self, prop: Property) -> bool:
        """Return whether a stronger property of the same writer and reader holds without doubt."""
        if prop.kind not in properties.OF_WRITERS:
            return False
        for kind in properties.OF_WRITERS[: properties.OF_WRITERS.index(prop.kind)]:
            stronger = self.learned.get(properties.label(prop._replace(kind=kind)))
            if stronger is not None and stronger.doubt is None:
                return True
        return False

    def _try(self, candidate: PossibleProperty, attempt: Try, *, is_recorded: bool) -> None:
        held, failed = _outcomes(self._programs(candidate, is_recorded=is_recorded), attempt)
        label, total = properties.label(candidate.prop), len(held) + len(failed)
        if len(failed) > TOLERATED * total:
            self._refuted.add(label)
            return
        if is_recorded and held:
            self._supported.add(label)
        if len(held) < (FEWEST_RECORDED if is_recorded else FEWEST_GENERATED):
            return
        is_shown = label in self._supported or candidate.prop.kind in _DEMANDED
        doubt = None
        if not (candidate.is_meant and is_shown):
            doubt = Rule.WEAK_PROPERTY
        elif failed and is_recorded:
            doubt = Rule.HAS_EXCEPTIONS
        count = f"{len(held)} of {total}" if failed else f"all {total}"
        calls = "calls in your tests" if is_recorded else "generated calls"
        features = {feature for program in held for feature in features_of(program)}
        self.learned[label] = Learned(candidate, f"held for {count} {calls}", doubt, features)
        self._about[candidate.about].append(candidate.prop)
        self.exceptions += failed

    def _programs(self, candidate: PossibleProperty, *, is_recorded: bool) -> Iterator[Program]:
        about = candidate.about
        makers = [about] if isinstance(about, KnownCallable) else self._makers[about]
        rows = [known.recorded if is_recorded else known.generated for known in makers]
        # The callables take turns, so that the evidence has objects of every origin.
        for samples in itertools.zip_longest(*rows):
            for sample in filter(None, samples):
                for subject, is_of_result in self._subjects(sample):
                    if subject is about:
                        prop = candidate.prop._replace(is_of_result=is_of_result)
                        yield Program(sample.program.steps, prop)
                        break

    def _subjects(self, sample: KnownProgram) -> Iterator[tuple[object, bool]]:
        """Yield the callable, the result and the changed object, each with `is_of_result`."""
        step, result = sample.program.steps[-1], sample.kinds[len(sample.program.steps) - 1]
        yield self._knowledge.of(step), step.kind == CALL
        yield result, True
        is_change = result is types.NoneType or step.attribute.startswith("pop")
        if step.kind != CALL and is_change and step.arguments[0][0] == REF:
            yield sample.kinds[step.arguments[0][1]], False

    def of(self, sample: KnownProgram) -> Sequence[Property]:
        """Return the properties that apply to a program which has returned."""
        return [
            prop._replace(is_of_result=is_of_result)
            for subject, is_of_result in self._subjects(sample)
            for prop in self._about.get(subject, ())
        ]


def _outcomes(programs: Iterator[Program], attempt: Try) -> tuple[list[Program], list[Program]]:
    """Return the programs whose property holds, and those whose property fails."""
    held, failed, until_s = list[Program](), list[Program](), clock.now_s() + CANDIDATE_S
    for tries, program in enumerate(programs):
        holds = attempt(program)
        if holds:
            held.append(program)
        elif holds is not None:
            failed.append(program)
        is_hopeless = len(failed) > 1 + len(held) // 2
        if is_hopeless or tries >= (MOST_TRIED if held else MOST_UNFIT):
            break
        if clock.now_s() > until_s and (len(held) >= FEWEST_GENERATED or not held):
            break
    return held, failed
