"""The rules that need nothing but a program, so that they also rank one that ends its worker."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.engines.programs.ranking.value_doubts import HUGE, extreme
from fuzzfarm.harness.engines.programs.rules import (
    Reason,
    Rule,
    Verdict,
)
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.operators import BINARY
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    Program,
    dumps,
    loads,
    references,
    uses_stand_in,
)

_FAULTS: Final = ("SIGSEGV", "SIGBUS", "SIGILL", "SIGFPE", "SIGABRT", "SIGTRAP")


def of_program(program: Program) -> Iterator[Reason]:
    """Yield the doubts about steps that users would rarely write."""
    if uses_stand_in(program):
        yield Rule.CALLBACK.reason()
    for step in program.steps:
        qualname = properties.short(step.name)
        if step.kind == CALL and qualname.startswith("_"):
            yield Rule.NOT_OFFERED.reason(name=qualname)
        used = references(step)
        if step.kind != CALL and used and used[0] in used[1:] and step.attribute not in BINARY:
            yield Rule.OWN_ARGUMENT.reason()


def with_verdict(program: Program, verdict: Verdict) -> Program:
    """Return a program as it is stored with its failure."""
    if not verdict.reasons:
        return program._replace(doubt="", grounds={})
    return program._replace(doubt=verdict.doubt, grounds=verdict.grounds()._asdict())


def ranked(data: bytes, failure: Failure) -> bytes:
    """Return the input of a package run's failure with a verdict, if its worker could give none."""
    program = loads(data)
    if program is None or program.grounds:
        return data
    reasons = [*of_program(program)]
    for _, value in program.values():
        if type(value) in (int, float) and not abs(value) < HUGE:
            reasons.append(extreme(value))
    if failure.kind == "death" and (failure.tool or failure.type in _FAULTS):
        reasons.append(Rule.NATIVE_CRASH.reason())
    else:
        reasons.append(Rule.NO_EVIDENCE.reason())
    return dumps(with_verdict(program, Verdict.of(*reasons)))
