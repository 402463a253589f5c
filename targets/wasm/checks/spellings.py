"""Judges whether a loader gives the same verdict on other spellings of a valid module."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks import rules
from fuzzfarm.targets.wasm.checks.expectations import Respelled
from fuzzfarm.targets.wasm.inputs.assembly import WITH_SECTION, joined
from fuzzfarm.targets.wasm.interface import ModuleLoader
from fuzzfarm.targets.wasm.reference.decoder import sections

CUSTOM = "a custom section"
PADDED = "padded section sizes"
EMPTY = "an empty section"
NOTE: Final = b"\4note"
"""The name of the custom section that is added."""


def require_still_accepted(data: bytes, subject: ModuleLoader) -> None:
    """Raise Violation if a longer spelling of an accepted module is rejected."""
    for change, same in _respelled(data):
        if 0 < subject.declared.max_bytes < len(same):
            rules.SPELLINGS.excuse("too-large")
            continue
        note(f"sent with {change}", same)
        with rules.SPELLINGS:
            if not subject.accepts(same):
                raise Violation(
                    f"rejects a valid module only with {change}",
                    check="load",
                    owed=Respelled(same, change),
                )


def require_still_rejected(data: bytes, subject: ModuleLoader) -> None:
    """Raise Violation if a rejected module is accepted without its empty sections.

    Adding empty sections to every module instead would let one such bug hide all others.
    """
    parts = sections(data)
    empty = [id_ for id_, content in parts if id_ in WITH_SECTION and content == b"\0"]
    if not empty:
        return
    if 0 < subject.declared.max_bytes < len(data):
        rules.SPELLINGS.excuse("too-large")
    elif not all(subject.accepts(WITH_SECTION[id_]) for id_ in empty):
        # A loader's policy may forbid a kind of section, whether or not that has entries.
        rules.SPELLINGS.excuse("forbidden-section")
    # Joining also removes the padding of sizes, which may have been the reason.
    elif joined(parts) == data or not subject.accepts(joined(parts)):
        same = joined((id_, content) for id_, content in parts if id_ not in empty)
        note("sent without empty sections", same)
        with rules.SPELLINGS:
            if subject.accepts(same):
                raise Violation(
                    f"rejects a valid module only with {EMPTY}",
                    check="load",
                    owed=Respelled(data, EMPTY),
                )


def _respelled(data: bytes) -> Iterator[tuple[str, bytes]]:
    parts = sections(data)
    custom = (0, NOTE + bytes(len(data) % 200))
    middle = len(data) % (len(parts) + 1)
    yield CUSTOM, joined([*parts[:middle], custom, *parts[middle:]])
    yield PADDED, joined(parts, width=5)  # the longest valid encoding of a 32-bit size
