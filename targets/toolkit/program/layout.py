"""The places of a glue's generated files, which follow from that of the user's file."""

from __future__ import annotations

import pathlib
from typing import Final

from fuzzfarm.targets.toolkit.program.operations import Interface

GO_CLOCK: Final = "go_clock"
COMPILED: Final = ("rust", "go", "c")
_LANGUAGES: Final = {
    ".rs": "rust",
    ".go": "go",
    ".c": "c",
    **dict.fromkeys((".mjs", ".js", ".mts", ".ts"), "javascript"),
}


def language_of(calls: pathlib.PurePath) -> str:
    """Return the language of the user's file, or "" if no glue exists for it."""
    return _LANGUAGES.get(calls.suffix, "")


def generated(calls: pathlib.Path) -> dict[str, pathlib.Path]:
    """Return the source files that may be generated, by the names of their templates."""
    language = language_of(calls)
    if language == "rust":
        return {language: calls.with_name("fuzzfarm.rs")}
    if language == "go":
        return {
            language: calls.with_name("fuzzfarm.go"),
            GO_CLOCK: calls.with_name("fuzzfarm_test.go"),
        }
    if language == "c":
        return {language: calls.with_suffix(".h")}
    # Linters, compilers and test runners all skip this folder.
    return {language: calls.parent / "node_modules" / "fuzzfarm" / f"{calls.stem}.mjs"}


def needs_bubble(interface: Interface) -> bool:
    """Return whether a Go program has to be a test binary, which alone can have virtual timers."""
    return interface.is_object and interface.has_clock


def of_user(calls: pathlib.Path) -> list[pathlib.Path]:
    """Return the user's files of the glue."""
    if language_of(calls) == "rust":
        return [calls, calls.with_name("Cargo.toml")]
    return [calls]
