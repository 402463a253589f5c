"""The check `limits`, for a runtime that shows only whether a module has succeeded.

Each function of the input therefore gets an entry point that traps, unless the memory has grown
beyond its limit. A correct runtime fails on all of these modules, and in time.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.oracles import Overrun, Violation
from fuzzfarm.targets.toolkit.owed import Holds
from fuzzfarm.targets.toolkit.program.outcomes import Cause, ProgramCrash
from fuzzfarm.targets.toolkit.rules import Rule
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.checks.rules import MEMORY_LIMIT, RECOVERS, REPORTS_TRAPS, TIME_LIMIT
from fuzzfarm.targets.wasm.inputs.module import FUNCTION, PAGE_BYTES, Module
from fuzzfarm.targets.wasm.inputs.module_plan import CONST, Code
from fuzzfarm.targets.wasm.inputs.opcodes import BR_IF, CODES, END
from fuzzfarm.targets.wasm.reference.validator import Checked
from fuzzfarm.targets.wasm.subjects.conventions import TRAP
from fuzzfarm.targets.wasm.subjects.runtime import (
    AMPLE_MS,
    MEMORY_BYTES,
    NOT_A_RUNTIME,
    OwnRuntime,
)

PAGES: Final = MEMORY_BYTES // PAGE_BYTES
MOST_CALLS: Final = 4
_REPEATING: Final = {CODES[name] for name in ("loop", "return_call", "return_call_indirect")}
_SUCCESS: Final = Holds(
    "result is not False", wording=f"a success, as the module needs only {MEMORY_BYTES >> 21} MiB"
)
_WITHIN_MEMORY: Final = f"an error, as the limit is {MEMORY_BYTES >> 20} MiB"


class Run(NamedTuple):
    """One call of the runtime."""

    module: bytes
    milliseconds: int
    probe: Probe | None = None


class Probe(NamedTuple):
    """A module without exports, and the code with which its entry point begins."""

    module: Module
    code: Code
    function: int | None
    """The index of the function that misbehaves, or None if the memory is too large at once."""

    @property
    def stage(self) -> str:
        """The phrase for the time at which the module misbehaves."""
        return "in a call" if self.code else "at its start"

    @property
    def most_pages(self) -> int:
        """The size that the memory must not exceed: the limit, or the module's own maximum."""
        maximums = [memory.maximum for memory in self.module.memories if memory.maximum is not None]
        return min([PAGES, *maximums])


def trap_unless_larger(pages: int) -> Code:
    """Return the code that traps unless the memory has more than this many pages."""
    is_larger = [(CODES["memory.size"],), (CONST["i"], pages), (CODES["i32.gt_u"],)]
    return [(CODES["block"], ""), *is_larger, (BR_IF, 0), TRAP, (END,)]


def growing_to(pages: int) -> Code:
    """Return the code that grows a memory of one page, and traps if that is refused."""
    growth = [(CONST["i"], pages - 1), (CODES["memory.grow"],), (CODES["drop"],)]
    return [*growth, *trap_unless_larger(pages - 1)]


def check(data: bytes, runtime: object) -> None:
    """Raise Violation if a module escapes a limit, or if the runtime fails afterwards."""
    if not isinstance(runtime, OwnRuntime):
        raise FarmError(f"wasm:limits cannot test this code: {NOT_A_RUNTIME}")
    for probe in probes(data):
        hostile = _require_failure(probe, runtime)
        # A runtime may count its own bookkeeping towards the limit.
        modest = Run(runtime.convention.applied(Module(), growing_to(PAGES // 2)), AMPLE_MS)
        attempts.record((hostile, modest))
        with RECOVERS:
            if not runtime.succeeds(modest.module, AMPLE_MS):
                raise Violation("a module within the limits fails", check="limits", owed=_SUCCESS)


def probes(data: bytes) -> Iterator[Probe]:
    """Yield the instantiation of a valid module without imports, and then each of its functions."""
    checked = verdict(data)
    if not isinstance(checked, Checked) or checked.module.imports:
        return
    module = checked.module
    is_too_large = any(memory.minimum > PAGES for memory in module.memories)
    if module.start is not None or is_too_large:
        yield Probe(module, [], None if is_too_large else module.start)
    if is_too_large:
        return
    module = dataclasses.replace(module, start=None)
    exported = [export.index for export in module.exports if export.kind == FUNCTION]
    for index in exported[:MOST_CALLS]:
        signature = checked.context.functions[index]
        if CONST.keys() >= set(signature.params):
            arguments = [(CONST[letter], 1) for letter in signature.params]
            drops = [(CODES["drop"],)] * len(signature.results)
            yield Probe(module, [*arguments, (CODES["call"], index), *drops], index)


def run_of(probe: Probe, runtime: OwnRuntime) -> Run:
    """Return the arguments with which a probe succeeds only if it has too much memory."""
    code = [*probe.code, *trap_unless_larger(probe.most_pages)]
    opcodes = {opcode for body in probe.module.bodies for opcode, *_ in body.code}
    # On a busy machine, a short time would end a module before it has reached its memory limit.
    milliseconds = runtime.short_ms if opcodes & _REPEATING else AMPLE_MS
    return Run(runtime.convention.applied(probe.module, code), milliseconds, probe)


def _require_failure(probe: Probe, runtime: OwnRuntime) -> Run:
    run = run_of(probe, runtime)
    if not _succeeds(run, probe, runtime):
        return run
    doomed = run._replace(module=runtime.convention.applied(probe.module, [*probe.code, TRAP]))
    REPORTS_TRAPS.count()
    if _succeeds(doomed, probe, runtime):
        expected = "an error, as the entry point ends with a trap"
        raise _broken(REPORTS_TRAPS, "a module that cannot finish counts as a success", expected)
    attempts.record((run,))
    if probe.most_pages < PAGES:
        expected = f"an error, as the module declares at most {probe.most_pages} pages"
        raise _broken(MEMORY_LIMIT, "a memory grows beyond its declared maximum", expected)
    summary = f"a module gets more memory than its limit {probe.stage}"
    raise _broken(MEMORY_LIMIT, summary, _WITHIN_MEMORY)


def _succeeds(run: Run, probe: Probe, runtime: OwnRuntime) -> bool:
    attempts.record((run,))
    TIME_LIMIT.count()
    MEMORY_LIMIT.count()
    try:
        with runtime.code.limited_to(run.milliseconds / 1000):
            return runtime.succeeds(run.module, run.milliseconds)
    except Overrun:
        summary = f"a module outlasts its time limit {probe.stage}"
        raise _broken(TIME_LIMIT, summary, f"an error soon after {run.milliseconds} ms") from None
    except ProgramCrash as crash:
        if crash.cause is not Cause.MEMORY:
            raise
        summary = f"a module fills the memory of the host {probe.stage}"
        raise _broken(MEMORY_LIMIT, summary, _WITHIN_MEMORY) from None


def _broken(rule: Rule, summary: str, expected: str) -> Violation:
    owed = Holds("result is False", may_reject=True, wording=expected)
    return rule.broken(Violation(summary, check="limits", owed=owed))
