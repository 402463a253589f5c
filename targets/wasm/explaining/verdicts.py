"""Shrinks the modules on which a loader or an engine gives the wrong verdict."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.wasm.checks.load import broken_rule, verdict
from fuzzfarm.targets.wasm.explaining import flaws
from fuzzfarm.targets.wasm.explaining.shrinking import plainest, shrunk
from fuzzfarm.targets.wasm.interface import ModuleLoader
from fuzzfarm.targets.wasm.reference.validator import Checked

ACCEPTANCE: Final = "no rejection, because the module is valid"


def rejection_of(data: bytes, flaw: str) -> str:
    """Return the right outcome for an invalid module in words."""
    return f"a rejection, because {flaws.described(data, flaw)}"


def answer(subject: ModuleLoader, data: bytes) -> bool | None:
    """Return whether the subject accepts a module, or None if it has met another bug."""
    try:
        return all(subject.verdicts(data).values())
    except Exception:  # any error of the subject is an outcome
        return None


def smallest_accepted(data: bytes, subject: ModuleLoader) -> bytes:
    """Return a smaller module with the same flaw, which the subject also accepts."""

    def flaws_of(module: bytes) -> tuple[object, str]:
        found = verdict(module)
        return found, broken_rule(module, found, subject.declared)

    wanted = flaws_of(data)
    return shrunk(data, lambda other: flaws_of(other) == wanted and answer(subject, other) is True)


def smallest_rejected(data: bytes, subject: ModuleLoader) -> bytes:
    """Return a smaller valid module that the subject also rejects."""

    def fails(other: bytes) -> bool:
        return isinstance(verdict(other), Checked) and answer(subject, other) is False

    return plainest(data, fails)
