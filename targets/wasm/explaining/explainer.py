"""Assesses the failures of `wasm`, and selects the writer of their calls by the subject."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.explanations import (
    Assessment,
    Explainer,
    Explanation,
    FailedCase,
    InputClass,
)
from fuzzfarm.targets.wasm.checks.expectations import RejectsFlaw
from fuzzfarm.targets.wasm.checks.load import is_modest, verdict
from fuzzfarm.targets.wasm.explaining import loader, runtime
from fuzzfarm.targets.wasm.inputs.planted import planted
from fuzzfarm.targets.wasm.interface import Features
from fuzzfarm.targets.wasm.reference.validator import Checked
from fuzzfarm.targets.wasm.subjects.runtime import OwnRuntime

_USUAL: Final = Features(max_bytes=64 * 1024)


def assess(failed: FailedCase) -> Assessment:
    """Classify a module with the reference. One of a later proposal counts as malformed."""
    if isinstance(failed.subject, OwnRuntime):  # hostile modules are what its limits are for
        return Assessment(InputClass.VALID)
    found = verdict(failed.data)
    input_class = InputClass.MALFORMED
    if isinstance(found, Checked):
        # The examples have large limits only to test the reading of numbers.
        is_usual = is_modest(found, len(failed.data), _USUAL) or failed.data in planted()
        input_class = InputClass.VALID if is_usual else InputClass.EXTREME
    if isinstance(failed.owed, RejectsFlaw):  # a second flaw would let the wrong fix pass the test
        return Assessment(input_class, is_convincing=failed.owed.flaw == found)
    return Assessment(input_class)


def explain(failed: FailedCase) -> Explanation | None:
    """Return the calls that have failed."""
    subject = failed.subject
    if isinstance(subject, OwnRuntime):
        return runtime.explain(failed, subject)
    return loader.explain(failed, subject)


EXPLAINER: Final = Explainer(assess, explain, loader.explain_sample)
