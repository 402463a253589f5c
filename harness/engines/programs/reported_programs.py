"""Ranks and shrinks a program that its worker has not judged. This is the supervisor's side."""

from __future__ import annotations

from collections.abc import Callable

from fuzzfarm.harness.engines.programs.ranking import program_doubts
from fuzzfarm.harness.failures.compiled_calls import is_fatal
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.frontends.pyfunction import callee
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program, dumps, loads
from fuzzfarm.targets.frontends.pyfunction.programs.shrinking import Shrinker
from fuzzfarm.targets.toolkit import input_sequences


def ranked(data: bytes, failure: Failure, package: str) -> bytes:
    """Return an input with the facts that its worker could not add.

    Only the run of a whole `package` needs a verdict. For other runs, that name is empty.
    """
    *earlier, last = input_sequences.split(data)
    program = loads(last)
    if program is None or (program.grounds and not is_fatal(failure)):
        return data
    program = _with_iteration(program, failure)
    if package:
        programs = [*filter(None, map(loads, earlier)), program]
        verdict = program_doubts.of_unjudged(programs, failure, package)
        program = program_doubts.with_verdict(program, verdict)
    return input_sequences.joined([*earlier, dumps(program)]) if earlier else dumps(program)


def _with_iteration(program: Program, failure: Failure) -> Program:
    """Note if the process has died in the iterator of a call, which a reproducer must consume."""
    if not (failure.culprit and failure.frames):
        return program
    if failure.frames[-1].function != callee.completed.__name__:
        return program
    called = failure.culprit.function.rpartition(".")[2]
    lazy = {step.name: callee.ITERATED for step in program.steps if step.attribute == called}
    return program._replace(lazy={**program.lazy, **lazy})


def shrink(data: bytes, fails: Callable[[bytes], bool]) -> None:
    """Try smaller and smaller forms of a program."""
    program = loads(data)
    if program is None:
        return
    if program.prop and fails(dumps(plain := program._replace(prop=None))):
        program = plain
    Shrinker(program, lambda smaller: fails(dumps(smaller)), lambda *_: ()).run()
