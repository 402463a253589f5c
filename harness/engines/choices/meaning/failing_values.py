"""Records the values of a failing test case in the worker that has found it.

The same choices may give other values in another process, as with a strategy that samples from a
set of classes. The failure would then look flaky.
"""

from __future__ import annotations

import contextlib
import pathlib
from collections.abc import Callable
from typing import Any

from fuzzfarm.harness.engines.choices.meaning.recording import MeaningRecorder
from fuzzfarm.harness.failures.meaning import Meaning
from fuzzfarm.harness.workers.protocol import case_log


def recorded(
    state: Any, execute: Callable[[], object], choices: bytes, folder: pathlib.Path
) -> Meaning | None:
    """Run the test case with these choices again, and return its values if it has any."""
    # The test is expected to fail, with an exception of any type.
    with (
        case_log.writing(folder),
        contextlib.suppress(BaseException),
        MeaningRecorder() as recorder,
    ):
        recorder.watch(state)
        execute()
    log = case_log.read(folder, choices)
    if not log:
        return None
    meaning = log.report.meaning
    if not meaning or not meaning.steps:
        return None
    return meaning
