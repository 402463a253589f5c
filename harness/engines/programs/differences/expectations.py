"""Decides whether an edited test expects the very difference that one of its calls has."""

from __future__ import annotations

from collections.abc import Iterable

from fuzzfarm.targets.frontends.pyfunction.oracles import values
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import Difference
from fuzzfarm.targets.frontends.pyfunction.programs.recording import assertions
from fuzzfarm.targets.frontends.pyfunction.programs.recording.stored import Call

_FALSE = ("False", "None", "0", "0.0", "''", "b''", "[]", "()", "{}", "set()")


def tests_expecting(calls: Iterable[Call], difference: Difference) -> list[str]:
    """Return the keys of the tests that would notice a difference, given their equal calls."""
    return sorted({call.check.test for call in calls if call.check and _notices(call, difference)})


def _notices(call: Call, difference: Difference) -> bool:
    assert call.check is not None, "the call is from an edited test"
    direction, aspects, mismatch = difference.direction, call.check.aspects, difference.mismatch
    if direction in (outcomes.CRASH, outcomes.REJECTS, outcomes.EXCEPTION):
        return bool(call.error)
    if direction in (outcomes.HANG, outcomes.SLOWER):
        return False
    if direction == outcomes.WARNS:
        return assertions.WARNING in aspects
    if direction != outcomes.RESULT or mismatch is None or assertions.VALUE in aspects:
        return True
    path, old, new = mismatch
    if assertions.TYPE in aspects and difference.is_cosmetic:
        return True
    if path != values.HOLE:
        return False
    has_other_type = (type(old), values.class_name(old)) != (type(new), values.class_name(new))
    if assertions.TYPE in aspects and has_other_type:
        return True
    has_other_truth = (values.written(old) in _FALSE) != (values.written(new) in _FALSE)
    return assertions.TRUTH in aspects and has_other_truth
