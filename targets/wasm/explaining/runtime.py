"""Explains the failures of the user's runtime."""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.owed import Answers, Source
from fuzzfarm.targets.wasm.checks.runtime_limits import Probe, Run
from fuzzfarm.targets.wasm.explaining import layout
from fuzzfarm.targets.wasm.inputs.opcodes import OPERATIONS
from fuzzfarm.targets.wasm.subjects.runtime import MEMORY_BYTES, OwnRuntime

_MOST_INSTRUCTIONS: Final = 14


def explain(failed: FailedCase, runtime: OwnRuntime) -> Explanation | None:
    """Return the last calls. They are not reduced, because each generated module has one job."""
    if not isinstance(failed.attempt, tuple):
        return None
    runs: Sequence[Run] = failed.attempt
    writer = CallWriter(runtime.code, failed.calls)
    names = ("earlier", "module")[-len(runs) :]
    setting = writer.spelling.setting(
        statements=[
            layout.assignment(name, run.module) for name, run in zip(names, runs, strict=True)
        ]
    )
    *earlier, last = (
        writer.of_code(Source(name), run.milliseconds, MEMORY_BYTES)
        for name, run in zip(names, runs, strict=True)
    )
    setting = setting.extended(
        statements=[writing.unless_rejected(setting, call) for call in earlier]
    )
    owed = failed.owed or Answers(failed.error, may_reject=True, wording="an answer in time")
    return Explanation(
        function=writer.spelling.function,
        expected=owed.words + _misbehaviour(runs[-1].probe),
        script=writing.script(setting, {"result": last}, owed),
        replay=functools.partial(_replay, runtime, runs),
    )


def _misbehaviour(probe: Probe | None) -> str:
    """Return the end of a phrase that shows the hostile code, if that is short."""
    if probe is None:
        return ""
    if probe.function is None:
        return f", for a memory that begins with {probe.module.memories[0].minimum:,} pages"
    code = probe.module.bodies[probe.function].code[:-1]
    if len(code) > _MOST_INSTRUCTIONS:
        return ""
    words = (
        " ".join([OPERATIONS[opcode].name, *(str(item) for item in more if type(item) is int)])
        for opcode, *more in code
    )
    return f", for the function `{'; '.join(words)}`"


def _replay(runtime: OwnRuntime, runs: Sequence[Run]) -> None:
    def send(run: Run) -> None:
        with runtime.code.limited_to(run.milliseconds / 1000):
            runtime.succeeds(run.module, run.milliseconds)

    for run in runs:
        same_failure.error_of(send, run)
