"""Records which packs a state directory has imported.

If an input of such a pack is missing locally, it must have been removed on purpose.
`<home>/corpus/.packs` has one line for each pack: its name, followed by `damaged` if only part of
it could be read.
"""

from __future__ import annotations

import contextlib
import pathlib
import re
from collections.abc import Iterable

from fuzzfarm.harness.support.home import Home

_LINE = re.compile(r"^([0-9a-f]{64})( damaged)?$", re.MULTILINE)


def read(home: Home) -> dict[str, bool]:
    """Return the names of the imported packs, each with whether it was intact."""
    with contextlib.suppress(FileNotFoundError):
        text = _path(home).read_text(encoding="ascii", errors="replace")
        return {name: not damaged for name, damaged in _LINE.findall(text)}
    return {}


def note(home: Home, names: Iterable[str], *, whole: bool = True) -> None:
    """Record packs as imported. The latest entry for a pack overrides earlier ones."""
    lines = [f"{name}{'' if whole else ' damaged'}\n" for name in names]
    if lines:
        _path(home).parent.mkdir(exist_ok=True)
        with _path(home).open("a", encoding="ascii") as file:
            file.write("".join(lines))


def _path(home: Home) -> pathlib.Path:
    return home.root / "corpus" / ".packs"
