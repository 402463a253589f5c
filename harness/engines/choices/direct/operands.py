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
    return pairs[-1 - int(draws.random() ** 2 * len(pairs))] if pairs else None


def matched(parent: NodeIndex, pair: Operands, draws: Draws) -> Node | None:
    """Return the hints for a mutant that may change a comparison, or None if there is no clue."""
    if not subject_files.usable([pair]):
        return None
    old, new = pair if draws.random() < 0.7 else pair[::-1]
    is_number = type(old) is int
    if is_number and max(abs(old), abs(new)).bit_length() > _MAX_BITS:
        return None
    # An ordering may flip only next to the other operand.
    beside = draws.pick((0, 0, 0, 1, -1)) if is_number else 0
    edits = _replacements(parent, old, new + beside if beside else new, draws)
    edits = edits or _replacements(parent, new, old + beside if beside else old, draws)
    if is_number and (not edits or draws.random() < 0.25):
        edits = _shift(parent, new + beside - old, draws)
    elif not edits:
        edits = _overwrite(parent, new, draws)
    elif draws.random() < 0.7:
        edits = [draws.pick(edits)]
    return edited(parent.root, edits) if edits else None


def _replacements(parent: NodeIndex, old: Any, new: Any, draws: Draws) -> list[Edit]:
    edits: list[Edit] = []
    is_small = type(old) is int and max(abs(old), abs(new)) < _SMALL
    for site in parent.choices:
        node = site[1]
        if (
            type(node.drawer) is SampledDrawer
            and type(node.value) is type(old)
            and node.value == old
        ):
            hint = node.drawer.hint_for(new)
            edits += put(site, hint) if hint else []
        if not node.drawer.is_primitive:
            continue
        kind = type(node.choice)
        if kind is bytes or (kind is str and not is_small):
            if variants := replaced(node.choice, old, new, draws.rng):
                edits += put(site, Node(node.drawer, draws.pick(variants)))
        elif kind is type(old) and node.choice == old:
            edits += put(site, Node(node.drawer, new))
    return edits


def _shift(parent: NodeIndex, offset: int, draws: Draws) -> list[Edit]:
    """Change a number or a length, because the operand may be a sum, a remainder or a size."""
    if parent.sequences and 0 < offset < MAX_ITEMS and draws.random() < 0.25:
        site = draws.pick(parent.sequences)
        parts = site[1].parts
        item = draws.pick(parts) if parts and draws.random() < 0.5 else None
        return put(site, site[1].with_parts([*parts, *[item] * offset][:MAX_ITEMS]))
    kinds = (int, str, bytes) if draws.random() < 0.3 else (int,)
    sites = [
        (path, node)
        for path, node in parent.choices
        if node.drawer.is_primitive and type(node.choice) in kinds
    ]
    if not sites:
        return []
    site = draws.pick(sites)
    return put(site, Node(site[1].drawer, moved(site[1].choice, offset)))


def _overwrite(parent: NodeIndex, new: Any, draws: Draws) -> list[Edit]:
    """Try the operand as any value, because the code may have normalized what it compared."""
    sites = [site for site in parent.choices if type(site[1].choice) is type(new)]
    if not sites:
        return []
    site = draws.pick(sites)
    if type(new) is str:
        new = draws.pick((new, new, new.lower(), new.upper()))
    return put(site, Node(site[1].drawer, new))
