"""Formats counts and durations for the console and the reports."""

from __future__ import annotations

import pathlib
import re
from typing import Final

_PACKAGES: Final = re.compile(r".*[/\\](?:site|dist)-packages[/\\]")


def counted(count: int, thing: str, ending: str = "s") -> str:
    """Return a count followed by a noun in the singular or plural.

    >>> counted(1, "branch", "es"), counted(2000, "branch", "es")
    ('1 branch', '2,000 branches')
    """
    return f"{count:,} {thing}{'' if count == 1 else ending}"


def kind_name(kind: str) -> str:
    """Return the word for a kind of crash. Stored crashes and JSON call a violation `oracle`."""
    return "violation" if kind == "oracle" else kind


def slowest(slowest_s: float) -> str:
    """Format the duration of the slowest execution, or an upper bound if none was measured."""
    return f"{slowest_s * 1000:.0f} ms" if slowest_s else "< 40 ms"


def short_path(file: str) -> str:
    """Return a file's path relative to `site-packages`, or else to the working directory."""
    path = pathlib.Path(file)
    if path.is_relative_to(pathlib.Path.cwd()) and not _PACKAGES.match(file):
        return str(path.relative_to(pathlib.Path.cwd()))
    return _PACKAGES.sub("", file)
