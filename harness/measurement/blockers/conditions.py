"""Lists the conditions that inputs reached but never passed, by the amount of code they guard."""

from __future__ import annotations

import dataclasses
import heapq
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.measurement.blockers.calls import UncalledGraph
from fuzzfarm.harness.measurement.blockers.flow import FlowStep, behind
from fuzzfarm.harness.measurement.blockers.results import Blocker
from fuzzfarm.harness.measurement.blockers.source import short_path
from fuzzfarm.harness.measurement.blockers.symbols import MeasuredScope, SymbolTable
from fuzzfarm.targets.support.secrets.publishing import published

MAX_CODE: Final = 400
"""The number of characters of a condition that are kept."""
NAMED_CALLS: Final = 3


@dataclasses.dataclass(frozen=True, slots=True)
class _Candidate:
    """An edge that was never taken, and the code that lies behind it."""

    function: MeasuredScope
    step: FlowStep
    outcome: str
    steps: set[FlowStep]
    callees: set[MeasuredScope]


def blockers(symbols: SymbolTable, calls: UncalledGraph) -> list[Blocker]:
    """Return the blockers, largest first. A statement counts for the first that guards it."""
    functions = [it for it in symbols.scopes if it.was_called]
    candidates = [it for function in functions for it in _candidates(function, calls)]
    taken_steps: set[FlowStep] = set()
    taken_functions: set[MeasuredScope] = set()

    def guarded(one: _Candidate) -> tuple[int, set[MeasuredScope]]:
        reached = calls.reachable(one.callees, taken_functions)
        own = sum(step.size for step in one.steps - taken_steps)
        return own + sum(it.size for it in reached), reached

    # Of two blockers with the same code behind them, a condition is more useful than a call.
    candidates.sort(key=lambda it: (it.step.kind == "statement", *_location(it)))
    totals = [guarded(it)[0] for it in candidates]
    queue = [(-total, number) for number, total in enumerate(totals) if total]
    heapq.heapify(queue)
    found = []
    while queue:
        earlier, number = heapq.heappop(queue)
        one = candidates[number]
        size, reached = guarded(one)
        if size < -earlier:  # sizes only shrink, so only the first in the queue needs an update
            heapq.heappush(queue, (-size, number))
        elif size or one.step.kind != "statement":
            taken_steps |= one.steps
            taken_functions |= reached
            found.append(_described(one, size, totals[number], reached))
    return found


def _candidates(function: MeasuredScope, calls: UncalledGraph) -> Iterator[_Candidate]:
    coverage = function.source.coverage
    own_lines = (line for step in function.steps for line in range(step.line, step.last_line + 1))
    if coverage.by_inputs.isdisjoint(own_lines):  # it ran only while the subject was loaded
        return
    for step in function.steps:
        if not step.ran or step.is_silent:
            continue
        untaken = [(outcome, it) for outcome, it in step.edges if outcome and not it.ran]
        exits = [(outcome, [it]) for outcome, it in untaken if not it.is_excluded]
        if len(exits) == 2:  # the condition itself raised an exception each time
            exits = [("never completed", [it for _, it in untaken])]
        for outcome, targets in exits:
            steps = set(behind(targets))
            yield _Candidate(function, step, outcome, steps, calls.named_by(steps, function))


def _location(one: _Candidate) -> tuple[str, int]:
    return one.function.source.coverage.path, one.step.line


def _described(
    one: _Candidate, guarded: int, reachable: int, reached: set[MeasuredScope]
) -> Blocker:
    path, line = _location(one)
    largest = sorted((it for it in reached if it.size), key=lambda it: (-it.size, it.name))
    return Blocker(
        file=short_path(path),
        path=path,
        line=line,
        function=one.function.name,
        kind=one.step.kind,
        outcome=one.outcome,
        code=published(one.function.source.text(line, one.step.last_line))[:MAX_CODE],
        guarded=guarded,
        reachable=reachable,
        calls=tuple(it.name for it in largest[:NAMED_CALLS]),
    )
