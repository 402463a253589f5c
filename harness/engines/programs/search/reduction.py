"""Shrinks a failing program, so that its verdict depends only on what the failure needs."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownProgram
from fuzzfarm.harness.engines.programs.model.sites import is_container
from fuzzfarm.harness.engines.programs.rules import Rank, RuleVerdict
from fuzzfarm.harness.engines.programs.search.interruptions import (
    Interrupted,
    Interruptions,
    takes_object,
)
from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    REF,
    Path,
    Program,
    Value,
    encoded,
    tag_of,
)
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.frontends.pyfunction.programs.shrinking import Shrinker
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.toolkit.oracles import Hang, Violation

SHRINK_S: Final = {Rank.LIKELY: 0.5, Rank.POSSIBLE: 0.1, Rank.REJECTED: 0.015}
"""The effort for one failure. It must stay well below the time limit of one execution."""
FIRST_CANDIDATES: Final = 80
"""The number of candidates for which a possible bug gets the effort of a likely one.

They remove steps and options, which decide most doubts.
"""
CANDIDATE_S: Final = 1e-4
"""The counted work for one candidate."""
MOST_SLOW: Final = 6
"""The number of a hang's candidates that may run until they are interrupted."""
PATIENCE_S: Final = 10.0
"""A time that is long enough for the watchdog to decide whether a program hangs."""


class JudgedProgram(NamedTuple):
    """A program up to its failure, with the verdict."""

    sample: KnownProgram
    error: BaseException
    verdict: RuleVerdict

    @property
    def program(self) -> Program:
        """The program."""
        return self.sample.program


def failure_key(runner: Runner, error: BaseException) -> object:
    """Return a key that is equal for the occurrences of the runner's latest failure."""
    if isinstance(error, Violation):
        prop = runner.program and runner.program.prop
        return properties.family(prop) if prop else error.oracle
    innermost_own = [frame.f_code for frame in runner.own_frames(error)][-1:]
    if isinstance(error, RecursionError | Hang | MemoryError):  # these can strike at any line
        return type(error), *innermost_own
    entry = rejections.innermost(error)
    return type(error), *innermost_own, entry.tb_frame.f_code, entry.tb_lineno


def usual_values(knowledge: Knowledge, program: Program, path: Path) -> list[Value]:
    """Return the values that the tests pass at a position."""
    known = knowledge.of(program.steps[path[0]])
    if path[1] == 0 and known.offset:
        return []
    site = known.site(path[1])
    for depth in range(2, len(path)):
        container = program.at(path[:depth])
        if not is_container(container):
            return []
        site = site.inner(container, path[depth])
    return site.values


@dataclasses.dataclass(frozen=True)
class Reducer:
    """The means to shrink the failures of one worker."""

    runner: Runner
    knowledge: Knowledge
    interruptions: Interruptions
    attempt: Callable[[Program], BaseException | None]
    judged: Callable[[BaseException], JudgedProgram]
    """A function that judges the failure of the latest attempt."""

    def shrunk(self, failure: JudgedProgram, key: object) -> JudgedProgram:
        """Return the smallest program with this failure whose verdict is at least as strong."""
        best, began_s, tried = failure, clock.now_s(), 0

        def accepts(candidate: Program) -> bool:
            nonlocal best, tried
            rank, tried = best.verdict.rank, tried + 1
            if rank is Rank.POSSIBLE and tried <= FIRST_CANDIDATES:
                rank = Rank.LIKELY
            if clock.now_s() - began_s > SHRINK_S[rank]:
                raise TimeoutError
            clock.add(CANDIDATE_S)
            error = self.attempt(candidate)
            if error is None or failure_key(self.runner, error) != key:
                return False
            again = self.judged(error)
            fails_sooner = len(again.program.steps) < len(candidate.steps)
            if fails_sooner or again.verdict.order > best.verdict.order:
                return False
            best = again
            return True

        with self.interruptions.hurried():
            any(map(accepts, _earlier_checks(failure.program)))
            any(map(accepts, self.knowledge.with_base_classes(best.program)))
            Shrinker(best.program, accepts, self._usual).run()
        return best

    def shrunk_hang(self, failure: JudgedProgram) -> JudgedProgram:
        """Return a program that exhausts a limit, without the steps and options that it can spare.

        Its values keep their size, because a smaller one may only be slow.
        """
        if takes_object(failure.program.steps[-1]):
            return failure  # such a call reaches a limit only if it cannot be interrupted
        new_values, slow = self._new_values(failure.program), 0
        until_s = clock.now_s() + SHRINK_S[Rank.LIKELY]

        def accepts(candidate: Program) -> bool:
            nonlocal slow
            clock.add(CANDIDATE_S)
            if slow >= MOST_SLOW or clock.now_s() > until_s:
                raise TimeoutError
            if not self._new_values(candidate) <= new_values:
                return False
            error = self.attempt(candidate)
            if isinstance(error, Hang):  # the watchdog ends a worker that keeps catching these
                raise TimeoutError
            is_slow = isinstance(error, Interrupted | MemoryError)
            slow += is_slow
            return is_slow

        shrinker = Shrinker(failure.program, accepts, self._usual)
        with self.interruptions.hurried():
            shrinker.run()
        if shrinker.best is failure.program:
            return failure
        with self.interruptions.hurried(PATIENCE_S):
            error = self.attempt(shrinker.best)
        if error is None or type(error) is not type(failure.error):
            return failure
        return min(self.judged(error), failure, key=lambda judged: judged.verdict.order)

    def _usual(self, program: Program, path: Path) -> list[Value]:
        return usual_values(self.knowledge, program, path)

    def _new_values(self, program: Program) -> set[bytes]:
        places = self.knowledge.places(KnownProgram(program, []))
        return {
            encoded(value)
            for _, value, _, site in places
            if tag_of(value) != REF and not site.knows(value)
        }


def _earlier_checks(program: Program) -> Iterator[Program]:
    """Yield the program with its property checked after each earlier step, the first one first."""
    prop = program.prop
    if prop is None or prop.kind not in (*properties.OF_OBJECTS, *properties.OF_WRITERS):
        return
    for end in range(1, len(program.steps)):
        steps = program.steps[:end]
        yield Program(steps, prop._replace(is_of_result=True))
        if steps[-1].kind != CALL:
            yield Program(steps, prop._replace(is_of_result=False))
