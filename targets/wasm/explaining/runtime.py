"""Explains the failures of the user's runtime."""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.owed import Answers, Holds, Owed, Source
from fuzzfarm.targets.wasm.checks import rules, runtime_limits
from fuzzfarm.targets.wasm.checks.runtime_limits import Run
from fuzzfarm.targets.wasm.explaining import layout
from fuzzfarm.targets.wasm.subjects.runtime import MEMORY_BYTES, OwnRuntime

_EXPECTED: Final = {
    rules.TIME_LIMIT: f"an error soon after {runtime_limits.SHORT_MS} ms",
    rules.MEMORY_LIMIT: f"an error, because the module demands more than {MEMORY_BYTES >> 20} MiB",
    rules.REPORTS_TRAPS: "an error, because the module traps unless it is stopped before",
}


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
    owed = _owed(failed)
    return Explanation(
        function=writer.spelling.function,
        expected=owed.words,
        script=writing.script(setting, {"result": last}, owed),
        replay=functools.partial(_replay, runtime, runs),
    )


def _owed(failed: FailedCase) -> Owed:
    if failed.violation is None:
        return Answers(failed.error, may_reject=True, wording="a result or an error, in time")
    if failed.violation.broken is rules.RECOVERS:
        words = f"a success, because the module needs only {MEMORY_BYTES >> 21} MiB"
        return Holds("result is not False", wording=words)
    words = next(text for rule, text in _EXPECTED.items() if rule is failed.violation.broken)
    return Holds("result is False", may_reject=True, wording=words)


def _replay(runtime: OwnRuntime, runs: Sequence[Run]) -> None:
    def send(run: Run) -> None:
        with runtime.code.limited_to(run.milliseconds / 1000):
            runtime.succeeds(*run)

    for run in runs:
        same_failure.error_of(send, run)
