"""The outline (structure) of a Hypothesis test case, which a replay writes for the minimizer."""

from __future__ import annotations

import json
import pathlib
from collections.abc import Iterable
from typing import Final, NamedTuple

NAME: Final = "outline.json"
"""The name of the outline's file in the folder of an execution."""
Item = tuple[int, int]
"""The index of the first choice of a list item, and the index of the first choice after that
item."""


class Outline(NamedTuple):
    """The parts of a test case that can be removed without shifting the choices of the other
    parts."""

    beginning: bytes = b""
    """The serialized choices before the first step, or all choices if the test case has no
    steps."""
    steps: tuple[bytes, ...] = ()
    """The serialized choices of each step of a state machine.

    Every step but the last ends with False, which means that another step follows.
    """
    lists: tuple[tuple[Item, ...], ...] = ()
    """The items of each list within `beginning`, outer lists first."""
    spare: Iterable[bytes] = ()
    """The serialized choices of other steps that the state machine could take, each ending with
    False.

    They are generated lazily.
    """


def write(folder: pathlib.Path, outline: Outline, *, spare: bool = False) -> None:
    """Write an outline to the folder of its execution.

    With `spare`, include the spare steps, which are slow to generate.
    """
    steps = [step.hex() for step in outline.steps]
    others = [step.hex() for step in outline.spare] if spare else []
    fields = [outline.beginning.hex(), steps, outline.lists, others]
    (folder / NAME).write_text(json.dumps(fields), encoding="ascii")


def read(folder: pathlib.Path) -> Outline:
    """Read the outline from an execution's folder.

    Return an empty outline if the test case did not run to its end.
    """
    try:
        beginning, steps, lists, spare = json.loads((folder / NAME).read_bytes())
    except (FileNotFoundError, ValueError):  # the process died before or while writing
        return Outline()
    return Outline(
        bytes.fromhex(beginning),
        tuple(map(bytes.fromhex, steps)),
        tuple(tuple((start, end) for start, end in items) for items in lists),
        tuple(map(bytes.fromhex, spare)),
    )
