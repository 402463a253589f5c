"""The stored format of a test case: the test's ID, a NUL, and the choices in Hypothesis's format.

For a `@given` function inside a plain test, a unit separator and the call's label follow the ID.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from fuzzfarm.targets.support.stored_choices import choices_from_bytes
from fuzzfarm.targets.toolkit import hypothesis_tests

_END = b"\0"
_INNER = "\x1f"


def stored(test: str, choices: bytes, label: str = "") -> bytes:
    """Return the bytes of a test case of this test, or of the call in it that has this label."""
    name = f"{test}{_INNER}{label}" if label else test
    return name.encode("utf-8", "surrogatepass") + _END + choices


def test_of(data: bytes) -> str | None:
    """Return the ID of the test that a test case is for, or None if `data` is not a test case."""
    return _name_of(data).partition(_INNER)[0] or None


def label_of(data: bytes) -> str:
    """Return the label of the inner call that a test case is for; empty if there is none."""
    return _name_of(data).partition(_INNER)[2]


def _name_of(data: bytes) -> str:
    name, end, _ = data.partition(_END)
    try:
        return name.decode("utf-8", "surrogatepass") if end else ""
    except UnicodeDecodeError:
        return ""


def choices_of(data: bytes) -> Sequence[Any] | None:
    """Return the choices of a test case, or None if it has none, like an explicit example."""
    _, _, choices = data.partition(_END)
    return choices_from_bytes(choices) if choices else None


def pieces(data: bytes) -> list[bytes]:
    """Split a test case into the test's ID and its single choices, for the minimizer."""
    name, end, choices = data.partition(_END)
    return [name + end, *hypothesis_tests.pieces(choices)] if choices else [data]
