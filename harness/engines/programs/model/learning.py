"""Learns which of the proposed properties hold, and applies those to further programs."""

from __future__ import annotations

import collections
import dataclasses
import types
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.programs.model.candidates import Candidate, candidates
from fuzzfarm.harness.engines.programs.model.causes import features_of
from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable, Sample
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, REF, Program, Property
from fuzzfarm.targets.support.effort import clock

FEWEST_RECORDED, FEWEST_GENERATED, MOST_TRIED = 3, 10, 60
"""The numbers of calls for which a property must hold, and the number on which it is tried."""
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

    candidate: Candidate
    evidence: str
    doubt: str
    features: set[tuple[object, ...]]
    """The callables and options of the programs for which it held."""


class Properties:
    """The properties that one worker has learned."""

    def __init__(self, knowledge: Knowledge, is_wanted: Callable[[Property], bool]) -> None:
        self._knowledge, self._is_wanted = knowledge, is_wanted
        self.learned: dict[str, Learned] = {}
        self._refuted: set[str] = set()
        self._supported: set[str] = set()
        """The properties that have held for too few recorded calls."""
        self._about: dict[object, list[Property]] = collections.defaultdict(list)
        self.exceptions: list[Program] = []
        """The programs that have contradicted a property which otherwise holds."""

    def learn(self, attempt: Try, *, is_recorded: bool) -> Iterator[None]:
        """Try each proposal that is still open, on the recorded or the generated calls."""
        for candidate in [*candidates(self._knowledge)]:
            prop = candidate.prop
            stronger = (
                properties.OF_WRITERS[: properties.OF_WRITERS.index(prop.kind)]
                if prop.kind in properties.OF_WRITERS
                else ()
            )
            is_weaker = any(
                (found := self.learned.get(properties.label(prop._replace(kind=it))))
                and not found.doubt
                for it in stronger
            )
            is_open = properties.label(prop) not in (*self.learned, *self._refuted)
            if is_open and not is_weaker and self._is_wanted(prop):
                self._try(candidate, attempt, is_recorded=is_recorded)
                yield

    def _try(self, candidate: Candidate, attempt: Try, *, is_recorded: bool) -> None:
        held, failed, until_s = list[Program](), list[Program](), clock.now_s() + CANDIDATE_S
        for tries, program in enumerate(self._programs(candidate, is_recorded=is_recorded)):
            if (holds := attempt(program)) is not None:
                (held if holds else failed).append(program)
            if len(failed) > 1 + len(held) // 2 or tries >= (MOST_TRIED if held else 12):
                break
            if clock.now_s() > until_s and (len(held) >= FEWEST_GENERATED or not held):
                break
        label = properties.label(candidate.prop)
        if len(failed) > TOLERATED * (len(held) + len(failed)):
            self._refuted.add(label)
        elif is_recorded and len(held) < FEWEST_RECORDED:
            self._supported.update([label] if held else [])
        elif len(held) >= (FEWEST_RECORDED if is_recorded else FEWEST_GENERATED):
            which = "calls in your tests" if is_recorded else "generated calls"
            count = f"{len(held)} of {len(held) + len(failed)}" if failed else f"all {len(held)}"
            doubt = "" if candidate.is_meant else "the property may hold in the tests by chance"
            if not (is_recorded or label in self._supported or candidate.prop.kind in _DEMANDED):
                doubt = "no test shows the property"
            doubt = "the tests have exceptions to the property" if failed and is_recorded else doubt
            features = {it for program in held for it in features_of(program)}
            self.learned[label] = Learned(candidate, f"held for {count} {which}", doubt, features)
            self._about[candidate.about].append(candidate.prop)
            self.exceptions += failed

    def _programs(self, candidate: Candidate, *, is_recorded: bool) -> Iterator[Program]:
        about, prop = candidate.about, candidate.prop
        everything = [about] if isinstance(about, KnownCallable) else self._knowledge.callables()
        makers = [it for it in everything if it is about or about in (*it.returns, it.member.owner)]
        rows = [it.recorded if is_recorded else it.generated for it in makers]
        # The callables take turns, so that the evidence has objects of every origin.
        for index in range(max(map(len, rows), default=0)):
            for sample in (row[index] for row in rows if index < len(row)):
                for subject, is_of_result in self._subjects(sample):
                    if subject is about:
                        yield Program(
                            sample.program.steps, prop._replace(is_of_result=is_of_result)
                        )
                        break

    def _subjects(self, sample: Sample) -> Iterator[tuple[object, bool]]:
        """Yield the callable, the result and the changed object, each with `is_of_result`."""
        step, result = sample.program.steps[-1], sample.kinds[len(sample.program.steps) - 1]
        yield self._knowledge.of(step), step.kind == CALL
        yield result, True
        is_change = result is types.NoneType or step.attribute.startswith("pop")
        if step.kind != CALL and is_change and step.arguments[0][0] == REF:
            yield sample.kinds[step.arguments[0][1]], False

    def of(self, sample: Sample) -> Sequence[Property]:
        """Return the properties that apply to a program which has returned."""
        return [
            prop._replace(is_of_result=is_of_result)
            for subject, is_of_result in self._subjects(sample)
            for prop in self._about.get(subject, ())
        ]

    def doubt(self, program: Program, learned: Learned) -> str:
        """Return the reason for which a violation is only a possible bug, or ""."""
        if learned.doubt:
            return learned.doubt
        new = [it for it in features_of(program) if it not in learned.features]
        if _is_model(learned):  # an option may change the rules of a container
            new = [it for it in new if len(it) > 1]
        elif learned.candidate.is_protocol:
            made = {it.key for it in program.steps if it.kind == CALL}
            new = [it for it in new if len(it) == 1 and it[0] in made]
        name = new and properties.short(str(new[0][0]))
        return f"no test shows the property with this use of {name}" if new else ""


def _is_model(learned: Learned) -> bool:
    return learned.candidate.prop.kind in (properties.CONTENTS, properties.RESULT)
