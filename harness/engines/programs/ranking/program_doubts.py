"""The rules that need nothing but a program, so that they also rank one that ends its worker."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.programs.model.sites import is_large_number
from fuzzfarm.harness.engines.programs.ranking.value_doubts import extreme
from fuzzfarm.harness.engines.programs.rules import Reason, Rule, RuleVerdict
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.operators import BINARY
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    INHERITED,
    Program,
    Step,
    references,
    uses_stand_in,
)

_FAULTS: Final = ("SIGSEGV", "SIGBUS", "SIGILL", "SIGFPE", "SIGABRT", "SIGTRAP")
NOT_JUDGED: Final = RuleVerdict.of(Rule.NOT_JUDGED.reason(), Rule.NO_EVIDENCE.reason())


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


def with_verdict(program: Program, verdict: RuleVerdict) -> Program:
    """Return a program as it is stored with its failure."""
    if not verdict.reasons:
        return program._replace(doubt="", grounds={})
    return program._replace(doubt=verdict.doubt, grounds=verdict.grounds()._asdict())


def of_unjudged(programs: Sequence[Program], failure: Failure, package: str) -> RuleVerdict:
    """Return the verdict on a failure in a package's run that no worker has judged.

    Only a memory fault is evidence by itself.
    """
    if failure.kind not in ("death", "memory", "hang"):
        return NOT_JUDGED
    values = (value for program in programs for _, value in program.values())
    extremes = [*map(extreme, filter(is_large_number, values))]
    if not (failure.type in _FAULTS or (failure.tool and failure.kind == "death")):
        return RuleVerdict.of(*of_program(programs[-1]), *extremes, Rule.NO_EVIDENCE.reason())
    # However odd a public call is, it must raise an error instead of corrupting memory.
    steps = (step for program in programs for step in program.steps)
    private = (step.name.replace(":", ".") for step in steps if _is_private(step, package))
    doubts = [Rule.NOT_OFFERED.reason(name=name) for name in private]
    # A large size explains a failed allocation, after which Rust and C++ abort.
    if failure.kind == "memory" or failure.type == "SIGABRT":
        doubts += extremes
    return RuleVerdict.of(*doubts, Rule.NATIVE_CRASH.reason())


def _is_private(step: Step, package: str) -> bool:
    """Return whether a step needs a private name. A public call may return any class of object."""
    names = [step.attribute]
    if step.kind in (CALL, INHERITED):
        names = step.name.replace(":", ".").removeprefix(f"{package}.").split(".")
    return any(name.startswith("_") and not name.rstrip("()").endswith("__") for name in names)
