"""Shrinks the modules on which a loader gives the wrong verdict."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.wasm.checks.load import broken_rule, verdict
from fuzzfarm.targets.wasm.explaining.layout import CODE, FUNCTIONS, Section, sections_of, without
from fuzzfarm.targets.wasm.explaining.shrinking import plainest, shrunk
from fuzzfarm.targets.wasm.inputs.module import HEADER, Invalid, Unsupported
from fuzzfarm.targets.wasm.interface import ModuleLoader
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.reference.validator import Checked

ACCEPTANCE: Final = "no rejection, because the module is valid"


def rejection_of(data: bytes, flaw: str) -> str:
    """Return the right outcome for an invalid module in words."""
    return f"a rejection, because {described_flaw(data, flaw)}"


def answer(subject: ModuleLoader, data: bytes) -> bool | None:
    """Return whether the subject accepts a module, or None if it has met another bug."""
    try:
        return subject.accepts(data)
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


def described_flaw(data: bytes, flaw: str) -> str:
    """Return a flaw with its place, as in `the memory section at offset 8 is invalid (…)`."""
    if not data.startswith(HEADER):
        return f"the module does not begin with {HEADER.hex(' ', 4)} ({flaw})"
    return f"{_culprit(data) or 'the module'} is invalid ({flaw})"


def _culprit(data: bytes) -> Section | None:
    sections = sections_of(data)
    flaw = _decoding_error(data)
    if flaw:
        for section in sections:
            if _decoding_error(data[: section.offset + len(section.data)]) == flaw:
                return section
        return None
    # A section refers only to earlier ones, so the last whose removal helps has the flaw.
    of_functions = [section for section in sections if section.id in (FUNCTIONS, CODE)]
    for section in reversed(sections):
        dropped = of_functions if section.id == CODE else [section]
        if isinstance(verdict(without(data, dropped)), Checked):
            functions = decode(data).functions
            has_unknown_type = any(index >= len(decode(data).types) for index in functions)
            return dropped[0] if has_unknown_type else section
    return None


def _decoding_error(data: bytes) -> str:
    try:
        decode(data)
    except (Invalid, Unsupported) as error:
        return str(error)
    return ""
