"""Describes where an invalid module breaks the specification."""

from __future__ import annotations

from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.explaining.layout import CODE, FUNCTIONS, Section, sections_of, without
from fuzzfarm.targets.wasm.inputs.module import HEADER, Invalid, Unsupported
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.reference.validator import Checked


def described(data: bytes, flaw: str) -> str:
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
