"""Installs the skill with which a coding agent finds and fixes bugs."""

from __future__ import annotations

import hashlib
import importlib.resources
import os
import pathlib
from typing import Final

from fuzzfarm.targets.support.errors import FarmError

NAME: Final = "fuzzfarm-properties"
FOLDER: Final = ".agents/skills"
"""The folder of a project's skills that belongs to no vendor."""
EARLIER_VERSIONS: Final = frozenset(
    (
        "3073e9b638d2902d4e5a263a2adef491729d85ce30ba3e5e19ed192fdf4cc608",
        "d21fff052a225039358ac2d7d7461dabc77bb384bcbb8307bed07790f3e68b55",
    )
)
"""The SHA-256 of each text that a release has installed. Such a file has no edits to lose."""


def text() -> str:
    """Return the content of the skill's file."""
    templates = importlib.resources.files("fuzzfarm.harness.commands") / "templates"
    return (templates / NAME / "SKILL.md").read_text(encoding="utf-8")


def install(folder: pathlib.Path) -> str:
    """Write the skill below a folder, and return a message. Raise FarmError if that fails."""
    file = folder / NAME / "SKILL.md"
    try:
        installed = file.read_text("utf-8-sig", errors="replace") if file.is_file() else ""
        if installed == text():
            return f"{file} is up to date"
        if hashlib.sha256(installed.encode()).hexdigest() in EARLIER_VERSIONS:
            file.write_text(text(), encoding="utf-8")
            return f"updated {file}"
        if os.path.lexists(file):
            raise FarmError(
                f"{file} differs from this version's skill, so nothing was written: remove it, or "
                "add --print to see the new one"
            )
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text(), encoding="utf-8")
    except OSError as error:
        raise FarmError(
            f"{file} cannot be written: {error.strerror}; name another folder after --skill"
        ) from error
    lines = [f"wrote {file}", "next: ask your coding agent to find bugs with fuzzfarm"]
    if folder.match(FOLDER):
        lines.insert(1, "if your agent reads another folder, name it, as in --skill .claude/skills")
    return "\n".join(lines)
