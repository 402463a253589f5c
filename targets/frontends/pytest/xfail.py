"""Reads the `xfail` marks of a test, which name the failures that a run tolerates."""

from __future__ import annotations

import dataclasses
import re
from typing import Any, Final

from fuzzfarm.targets.support.libraries import pytest_internals

CRASH_ID: Final = re.compile(r"crash-[0-9a-f]{12}")


@dataclasses.dataclass(frozen=True, slots=True)
class Expectation:
    """The failures that a test's marks expect."""

    raises: Any
    """The mark's exception types or matcher, or None for any exception."""
    crashes: frozenset[str]
    """The crash IDs in the reasons. If there are any, no other crash is expected."""
    is_strict: bool = False
    """Whether pytest fails the test if it passes."""

    def has_type(self, error: BaseException) -> bool:
        """Return whether pytest would report the error as an expected failure."""
        if self.raises is None:
            return True
        if isinstance(self.raises, type | tuple):
            return isinstance(error, self.raises)
        return bool(self.raises.matches(error))


def expectation_of(item: Any) -> Expectation | None:
    """Return what a pytest item expects, or None if no mark's condition holds."""
    import pytest

    try:
        mark = pytest_internals.expected_failure(item)
    except pytest.fail.Exception:  # the condition is invalid, so the test's setup fails too
        return None
    if mark is None:
        return None
    reasons = " ".join(str(each.kwargs.get("reason")) for each in item.iter_markers("xfail"))
    return Expectation(mark.raises, frozenset(CRASH_ID.findall(reasons)), mark.is_strict)


def has_expected_failure_decorator(item: Any) -> bool:
    """Return whether unittest's `expectedFailure` applies, which fails a test that returns."""
    return any(
        getattr(part, "__unittest_expecting_failure__", False) for part in (item.obj, item.cls)
    )
