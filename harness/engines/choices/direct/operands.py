"""Puts the values that a test case was compared with in the place of its own."""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.harness.engines.choices.direct.compounds import SampledDrawer
from fuzzfarm.harness.engines.choices.direct.draws import Draws
from fuzzfarm.harness.engines.choices.direct.mutations import MAX_ITEMS, put
from fuzzfarm.harness.engines.choices.direct.nodes import Edit, Node, NodeIndex, edited
from fuzzfarm.harness.engines.choices.feedback import Feedback, Operands
from fuzzfarm.harness.engines.choices.values import moved, replaced
from fuzzfarm.targets.support.secrets import subject_files

_MAX_BITS: Final = 512
_SMALL: Final = 16
"""The size below which a compared integer is probably a length or a state, and not in a string."""


def recent(feedback: Feedback, draws: Draws) -> Operands | None:
    """Return a failed comparison or lookup of the latest execution. Later ones are preferred."""
    if feedback.lookups and (not feedback.operands or draws.random() < 0.3):
        return draws.pick(feedback.lookups)
    pairs = feedback.operands
    if feedback.nearest and draws.random() < 0.5:  # each location once, however long its loop is
        pairs = [*feedback.nearest.values()]
    if not pairs:
        return None
    return pairs[-1 - draws.low_index(len(pairs))]


def matched(parent: NodeIndex, pair: Operands, draws: Draws) -> Node | None:
    """Return the hints for a mutant that may change a comparison, or None if there is no clue."""
    if not subject_files.usable([pair]):
        return None
    old, new = pair
    if draws.random() >= 0.7:  # code usually has the input on the left, but not always
        old, new = new, old
    is_number = type(old) is int
    if is_number and max(abs(old), abs(new)).bit_length() > _MAX_BITS:
        return None
    near_old = old
    near_new = new
    if is_number and (offset := draws.pick((0, 0, 0, 1, -1))):
        # An ordering may flip only next to the other operand.
        near_old = old + offset
        near_new = new + offset
    edits = _replacements(parent, old, near_new, draws)
    if not edits:
        edits = _replacements(parent, new, near_old, draws)
    if is_number and (not edits or draws.random() < 0.25):
        edits = _shift(parent, near_new - old, draws)
    elif not edits:
        edits = _overwrite(parent, new, draws)
    elif draws.random() < 0.7:
        edits = [draws.pick(edits)]
    return edited(parent.root, edits) if edits else None


def _replacements(parent: NodeIndex, old: Any, new: Any, draws: Draws) -> list[Edit]:
    edits: list[Edit] = []
    is_small = type(old) is int and max(abs(old), abs(new)) < _SMALL
    for path, node in parent.choices:
        if (
            type(node.drawer) is SampledDrawer
            and type(node.value) is type(old)
            and node.value == old
        ):
            hint = node.drawer.hint_for(new)
            if hint is not None:
                edits += put(path, hint)
        if not node.drawer.is_primitive:
            continue
        kind = type(node.choice)
        if kind is bytes or (kind is str and not is_small):
            if variants := replaced(node.choice, old, new, draws.rng):
                edits += put(path, Node(node.drawer, draws.pick(variants)))
        elif kind is type(old) and node.choice == old:
            edits += put(path, Node(node.drawer, new))
    return edits


def _shift(parent: NodeIndex, offset: int, draws: Draws) -> list[Edit]:
    """Change a number or a length, because the operand may be a sum, a remainder or a size."""
    if parent.sequences and 0 < offset < MAX_ITEMS and draws.random() < 0.25:
        path, sequence = draws.pick(parent.sequences)
        item = None
        if sequence.parts and draws.random() < 0.5:
            item = draws.pick(sequence.parts)
        longer = [*sequence.parts] + [item] * offset
        return put(path, sequence.with_parts(longer[:MAX_ITEMS]))
    kinds = (int, str, bytes) if draws.random() < 0.3 else (int,)
    sites = [
        (path, node)
        for path, node in parent.choices
        if node.drawer.is_primitive and type(node.choice) in kinds
    ]
    if not sites:
        return []
    path, node = draws.pick(sites)
    return put(path, Node(node.drawer, moved(node.choice, offset)))


def _overwrite(parent: NodeIndex, new: Any, draws: Draws) -> list[Edit]:
    """Try the operand as any value, because the code may have normalized what it compared."""
    sites = [(path, node) for path, node in parent.choices if type(node.choice) is type(new)]
    if not sites:
        return []
    path, node = draws.pick(sites)
    if type(new) is str:
        new = draws.pick((new, new, new.lower(), new.upper()))
    return put(path, Node(node.drawer, new))
