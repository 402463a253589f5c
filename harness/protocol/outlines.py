"""The outline of a test case, as a replay writes it down and the minimizer reads it."""

from __future__ import annotations

import json
import pathlib
from collections.abc import Iterable
from typing import Final, NamedTuple

NAME: Final = "outline.json"
"""Name of its file, in the folder of an execution."""
Item = tuple[int, int]
"""Place of the first choice of a list's item, and of the first one behind it."""


class Outline(NamedTuple):
    """What can be left out of a test case without shifting what the rest of it reads."""

    beginning: bytes = b""
    """Stored choices before the first step; all of them where there are no steps."""
    steps: tuple[bytes, ...] = ()
    """Stored choices of each step of a machine. Each but the last ends with False, which says that
    another one follows."""
    lists: tuple[tuple[Item, ...], ...] = ()
    """Items of each list within the beginning, outer lists first."""
    spare: Iterable[bytes] = ()
    """Stored choices of other steps that the machine could take; each ends with False. They are
    drawn as they are asked for."""


def write(folder: pathlib.Path, outline: Outline, *, spare: bool = False) -> None:
    """Put it into the folder of its execution. `spare`: with those steps, which take a while."""
    steps = [step.hex() for step in outline.steps]
    others = [step.hex() for step in outline.spare] if spare else []
    told = [outline.beginning.hex(), steps, outline.lists, others]
    (folder / NAME).write_text(json.dumps(told), encoding="ascii")


def read(folder: pathlib.Path) -> Outline:
    """The outline of the execution in a folder; an empty one unless a test case ran to its end."""
    try:
        beginning, steps, lists, spare = json.loads((folder / NAME).read_bytes())
    except (FileNotFoundError, ValueError):  # the process died, or did so as it wrote
        return Outline()
    return Outline(
        bytes.fromhex(beginning),
        tuple(map(bytes.fromhex, steps)),
        tuple(tuple((start, end) for start, end in items) for items in lists),
        tuple(map(bytes.fromhex, spare)),
    )
