"""The `sing` check, which passes each input to the canary."""

from __future__ import annotations

from fuzzfarm.targets.canary.reference import Canary
from fuzzfarm.targets.toolkit.oracles import Violation


def check(data: bytes, subject: Canary) -> None:
    """Raise Violation unless the canary returns the length of the input."""
    length = subject.sing(data)
    if length != len(data):
        raise Violation(
            "sing: the subject returns the wrong length",
            key="sing: notes lost",
            expected=len(data),
            actual=length,
        )
