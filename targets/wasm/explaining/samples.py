"""Writes the call with which a loader fails on its sample."""

from __future__ import annotations

import io

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.toolkit import same_failure, scripts
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.explanations import Explanation
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.outcomes import of_value
from fuzzfarm.targets.wasm.explaining import verdicts
from fuzzfarm.targets.wasm.explaining.loader_calls import LoaderCalls
from fuzzfarm.targets.wasm.subjects.code import SAMPLES, STREAM_SHAPE, OwnLoader


def explain(code: Code, broken: BrokenSampleError) -> Explanation:
    """Return the call for the module that exports one empty function."""
    loader = OwnLoader(code, io.BytesIO if broken.shape == STREAM_SHAPE else bytes)
    results: list[object] = []
    same_failure.error_of(lambda: results.append(loader.load(SAMPLES[0])))
    calls = LoaderCalls(loader, Spelling.of(code, broken.calls))
    setting = calls.setting(module=SAMPLES[0])
    call = calls.call("module")
    script = setting.script([call], [call])
    if results:  # the mark of an acceptance is unknown, so any other answer passes
        assertion = f"repr(result) != {literal(of_value(results[0]))}"
        script = scripts.asserting(setting, {"result": call}, assertion)
    function = calls.spelling.function
    return Explanation(function=function, expected=verdicts.ACCEPTANCE, script=script)
