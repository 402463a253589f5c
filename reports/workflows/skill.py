"""Installs the skill with which a coding agent writes properties."""

from __future__ import annotations

import importlib.resources
import os
import pathlib
from typing import Final

from fuzzfarm.targets.support.errors import FarmError

NAME: Final = "fuzzfarm-properties"
FOLDER: Final = ".agents/skills"
"""The folder of a project's skills that belongs to no vendor."""


def text() -> str:
    """Return the content of the skill's file."""
    templates = importlib.resources.files("fuzzfarm.harness.commands") / "templates"
    return (templates / NAME / "SKILL.md").read_text(encoding="utf-8")


def install(folder: pathlib.Path) -> str:
    """Write the skill below a folder, and return a message. Raise FarmError if that fails."""
    file = folder / NAME / "SKILL.md"
    try:
        if file.is_file() and file.read_text("utf-8-sig", errors="replace") == text():
            return f"{file} is up to date"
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
    lines = [f"wrote {file}", "next: ask your coding agent to write properties for your package"]
    if folder.match(FOLDER):
        lines.insert(1, "if your agent reads another folder, name it, as in --skill .claude/skills")
    return "\n".join(lines)
