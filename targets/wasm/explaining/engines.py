"""Explains the failures of wasmtime and pywasm."""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.owed import Answers, Rejects, Returns, Source
from fuzzfarm.targets.wasm.checks import differential, embedding, limits
from fuzzfarm.targets.wasm.checks.expectations import Accepts, Agree, RejectsFlaw, Unboxed
from fuzzfarm.targets.wasm.explaining import (
    engine_values,
    needs,
    pywasm_calls,
    stories,
    verdicts,
    wasmtime_calls,
)
from fuzzfarm.targets.wasm.explaining.shrinking import shrunk
from fuzzfarm.targets.wasm.explaining.stories import CALL, START, Difference
from fuzzfarm.targets.wasm.explaining.wasmtime_calls import WAYS
from fuzzfarm.targets.wasm.interface import Refused
from fuzzfarm.targets.wasm.reference.exports import REFUSED

WASMTIME = "wasmtime"
PYWASM = "pywasm"
_CHECKS: Final = {
    "differential": differential.check,
    "embedding": embedding.check,
    "limits": limits.check,
}


def explain(failed: FailedCase, engine: Any) -> Explanation:
    """Return the calls that show a failure."""
    if isinstance(failed.owed, Accepts) or isinstance(failed.error.__cause__, Refused):
        return _for_valid(failed.data, engine)
    if failed.check == "load":
        return _for_loading(failed, engine)
    found = None
    if isinstance(failed.error, Exception):
        check = _CHECKS[failed.check]
        found = stories.smallest(lambda recorder: check(failed.data, recorder), engine, failed.owed)
    if found is None:
        # The summary keeps failures apart for which nothing better is known.
        summaries = (failed.violation.summary,) if failed.violation else ()
        return Explanation(function=engine.name, needs=summaries)
    if engine.name == WASMTIME:
        function = f"wasmtime.{wasmtime_calls.METHODS[found.step.method]}"
        script: scripts.Script | None = wasmtime_calls.script(found)
    else:
        function = "pywasm.Runtime.invocate"
        script = pywasm_calls.script(found) if _has_current_api(engine) else None
    needed = _needs(found, failed.owed)
    return Explanation(function=function, expected=_expected(found), needs=needed, script=script)


def _has_current_api(engine: Any) -> bool:
    return hasattr(engine.module, "ModuleDesc") and hasattr(
        engine.module.Runtime, "allocate_func_host"
    )


def _expected(found: Difference) -> str:
    owed = found.outcomes[-1]
    if owed.kind != "values":
        return "a documented error" if owed == REFUSED else owed.kind
    if found.step.method == "memory":
        return "the memory that the specification gives"
    return engine_values.in_words(stories.letters_of(found.step, found.checked), owed.values)


def _needs(found: Difference, owed: object) -> tuple[str, ...]:
    methods = {step.method for step in found.story.steps} - {CALL, START}
    if isinstance(owed, Unboxed):
        return wasmtime_calls.METHODS[owed.method], "null" if owed.is_null else "a value"
    of_code = needs.instructions(found.checked.module)
    if of_code:
        methods -= {"memory", "value", "table_size"}  # they only show the effect of that code
    named = sorted({wasmtime_calls.METHODS[method] for method in methods})
    return (*of_code, *named) or needs.of(found.story.data)


def _for_valid(data: bytes, engine: Any) -> Explanation:
    data = verdicts.smallest_rejected(data, engine)
    if engine.name == WASMTIME:
        function = "wasmtime.Module"
        setting = wasmtime_calls.loading(data)
        call = WAYS["compile"]
    else:
        function = "pywasm.ModuleDesc"
        setting = pywasm_calls.loading(data)
        call = pywasm_calls.DECODE
    has_script = engine.name == WASMTIME or _has_current_api(engine)
    script = writing.script(setting, call, Answers()) if has_script else None
    return Explanation(
        function=function, expected=verdicts.ACCEPTANCE, needs=needs.of(data), script=script
    )


def _for_loading(failed: FailedCase, engine: Any) -> Explanation:
    """Explain the other failures of `load`, which only wasmtime can have."""
    data = failed.data
    owed = failed.owed
    expected = "a module or WasmtimeError"
    if engine.name != WASMTIME:
        return Explanation(function="pywasm.ModuleDesc")
    if isinstance(owed, RejectsFlaw):
        data = verdicts.smallest_accepted(data, engine)
        script = writing.script(wasmtime_calls.loading(data), WAYS["validate"], Rejects())
        expected = verdicts.rejection_of(data, owed.flaw)
    elif isinstance(owed, Agree):
        data = shrunk(data, lambda other: len(set(engine.verdicts(other).values())) > 1)
        first = WAYS[owed.first]
        second = WAYS[owed.second]
        agreement = Returns((Source(f"accepts(lambda: {second})"),))
        setting = wasmtime_calls.loading(data)
        script = writing.script(setting, f"accepts(lambda: {first})", agreement, [first, second])
        expected = "the same verdict from both"
    else:
        setting = wasmtime_calls.loading(data)
        script = writing.script(
            setting, WAYS["deserialize"], Answers(failed.error, may_reject=True)
        )
    return Explanation(
        function="wasmtime.Module", expected=expected, needs=needs.of(data), script=script
    )
