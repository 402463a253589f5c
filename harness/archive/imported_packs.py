"""Packs that a home has taken in: their inputs were all here once, so one that is not was removed.

`<home>/corpus/.packs` has a line for each: its name, and `damaged` behind it where only a part of
it could be read.
"""

from __future__ import annotations

import contextlib
import pathlib
import re
from collections.abc import Iterable

from fuzzfarm.harness.home import Home

_LINE = re.compile(r"^([0-9a-f]{64})( damaged)?$", re.MULTILINE)


def read(home: Home) -> dict[str, bool]:
    """Names of the packs, each with whether it was whole."""
    with contextlib.suppress(FileNotFoundError):
        text = _path(home).read_text(encoding="ascii", errors="replace")
        return {name: not damaged for name, damaged in _LINE.findall(text)}
    return {}


def note(home: Home, names: Iterable[str], *, whole: bool = True) -> None:
    """Add packs; what is said last of one counts."""
    lines = [f"{name}{'' if whole else ' damaged'}\n" for name in names]
    if lines:
        _path(home).parent.mkdir(exist_ok=True)
        with _path(home).open("a", encoding="ascii") as file:
            file.write("".join(lines))


def _path(home: Home) -> pathlib.Path:
    return home.root / "corpus" / ".packs"
