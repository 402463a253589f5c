"""Mutates the tree of a test case: its values, its subtrees, and runs of items or steps."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.engines.choices.direct.draws import Draws, weighted
from fuzzfarm.harness.engines.choices.direct.nodes import Edit, Maker, Node, NodeIndex, Path, edited

STACKED: Final = 0.35
"""The probability of each further mutation of the same test case."""
MAX_ITEMS: Final = 400
"""The longest sequence that mutations make."""
MAX_DONORS: Final = 60
"""The most nodes that a drawer keeps from finds."""
_COPIES: Final = (1, 1, 1, 2, 3, 5, 9, 17, 40)
"""The numbers of copies of a run. Several lie just above a power of two, a usual capacity."""
_MAX_COPIED: Final = 60
"""The number of copied items after which a run gets no further copy."""
Parts = list[Node | None]


def mutant(parent: NodeIndex, draws: Draws, least_edits: int = 1) -> Node | None:
    """Return the hints for a mutant, or None if the test case has nothing to change."""
    edits: list[Edit] = []
    while parent.sites and (len(edits) < least_edits or draws.random() < STACKED):
        edits += draws.pick(_MUTATIONS)(parent, draws)
    if not edits:
        return None
    # An edit relies on the kind of its node, which another edit of that node may change.
    last_of_each_node = dict(edits)
    return edited(parent.root, [*last_of_each_node.items()])


def shortened(parent: NodeIndex, draws: Draws) -> Node | None:
    """Return the hints for a mutant with fewer items or steps, or None if all lists are short."""
    sites = [(path, node) for path, node in parent.sequences if len(node.parts) > 3]
    if not sites:
        return None
    path, node = draws.pick(sites)
    parts = list(node.parts)
    length = 1 + draws.low_index(len(parts) - 1)
    last_start = len(parts) - length
    start = draws.pick((0, last_start, int(draws.random() * last_start)))
    del parts[start : start + length]
    return edited(parent.root, put(path, node.with_parts(parts)))


def extended(parent: NodeIndex, draws: Draws) -> Node:
    """Return the hints for a state machine's test case with a few more steps at its end."""
    start, steps = parent.root.parts
    more = [None] * draws.pick((1, 1, 1, 2, 3, 5))
    if steps is not None:
        steps = steps.with_parts([*steps.parts, *more])
    return parent.root.with_parts([start, steps])


def donate(found: NodeIndex, rng: random.Random) -> None:
    """Offer the nodes of a find to all tests that use the same strategies."""
    for drawer, nodes in found.by_drawer.items():
        if len(drawer.donors) >= MAX_DONORS:
            del drawer.donors[rng.randrange(MAX_DONORS)]
        drawer.donors.append(rng.choice(nodes))


def put(path: Path, node: Node | None) -> list[Edit]:
    """Return the edit that replaces a node."""
    return [(path, lambda _: node)]


def _vary(parent: NodeIndex, draws: Draws) -> list[Edit]:
    if not parent.choices:
        return []
    path, node = draws.pick(parent.choices)
    return put(path, node.drawer.varied(node, draws))


def _rename(parent: NodeIndex, draws: Draws) -> list[Edit]:
    """Change all occurrences of a value alike, so that related steps stay related."""
    if not parent.choices:
        return []
    _, old = draws.pick(parent.choices)
    new = old.drawer.varied(old, draws)
    return [
        (path, lambda _: new)
        for path, node in parent.choices
        if node.drawer is old.drawer and node.choice == old.choice
    ]


def _redraw(parent: NodeIndex, draws: Draws) -> list[Edit]:
    path, _ = draws.pick(parent.sites)
    return put(path, None)


def _relate(parent: NodeIndex, draws: Draws) -> list[Edit]:
    """Replace a node with a similar one of the same test case, or with a variant of that.

    The other node may be above or below it, which nests or flattens a recursive value.
    """
    path, old = draws.pick(parent.sites)
    sites = [draws.pick(parent.sites) for _ in range(3)]
    others = [node for _, node in sites]
    # A node of the same strategy always fits, so it usually gets the first try.
    rank = draws.pick((0, 0, len(others)))
    others.insert(rank, draws.pick(parent.by_drawer[old.drawer]))
    for other in others:
        if other is old or type(other.drawer) is not type(old.drawer):
            continue
        if draws.random() < 0.65:
            return put(path, other)
        if other.drawer.is_primitive:
            return put(path, other.drawer.varied(other, draws))
        return put(path, edited(other, _vary(NodeIndex(other), draws)))
    return []


def _borrow(parent: NodeIndex, draws: Draws) -> list[Edit]:
    path, node = draws.pick(parent.sites)
    if not node.drawer.donors:
        return []
    return put(path, draws.pick(node.drawer.donors))


def _wrap(parent: NodeIndex, draws: Draws) -> list[Edit]:
    """Put a subtree inside another value of its strategy, which makes a recursive value deeper."""
    path, inner = draws.pick(parent.sites)
    drawer = inner.drawer
    if not inner.parts or not drawer.donors:
        return []
    outer = draws.pick(drawer.donors)
    slots = [slot for slot, node in NodeIndex(outer).sites if type(node.drawer) is type(drawer)]
    if not slots:
        return []
    return put(path, edited(outer, put(draws.pick(slots), inner)))


def _in_sequence(
    change: Callable[[Parts, Maker, Draws], None],
) -> Callable[[NodeIndex, Draws], list[Edit]]:
    """Return the mutation that applies a change to the items of a sequence."""

    def mutation(parent: NodeIndex, draws: Draws) -> list[Edit]:
        def changed(node: Node) -> Node:
            parts = list(node.parts)
            change(parts, node.drawer, draws)
            return node.with_parts(parts[:MAX_ITEMS])

        if not parent.sequences:
            return []
        # Outer sequences come first, and would be outnumbered by those in their items.
        path, _ = parent.sequences[draws.low_index(len(parent.sequences))]
        return [(path, changed)]

    return mutation


def _gap(parts: Parts, draws: Draws) -> int:
    if draws.random() < 0.4:  # steps at the end keep the state that the parent has reached
        return len(parts)
    return int(draws.random() * (len(parts) + 1))


def _run(parts: Sequence[Node | None], draws: Draws) -> slice:
    length = 1 + int(draws.random() ** 3 * len(parts))
    start = int(draws.random() * (len(parts) - length + 1))
    return slice(start, start + length)


def _insert(parts: Parts, _drawer: Maker, draws: Draws) -> None:
    gap = _gap(parts, draws)
    parts[gap:gap] = [None] * draws.pick((1, 1, 1, 2, 3, 6, 15))


def _delete(parts: Parts, _drawer: Maker, draws: Draws) -> None:
    run = _run(parts, draws)
    if draws.random() < 0.25:
        del parts[run.start :]
    else:
        del parts[run]


def _repeat(parts: Parts, _drawer: Maker, draws: Draws) -> None:
    """Repeat a run, either exactly or with one kind of value that differs in each copy."""
    run = _run(parts, draws)
    items = parts[run]
    if not items:
        parts.append(None)
        return
    varying = None
    if draws.random() < 0.6:
        varying = draws.pick(items)
    while varying is not None and varying.parts:
        varying = draws.pick(varying.parts)
    step = draws.pick((1, 1, -1, 0, 0))
    copies = []
    count = min(draws.pick(_COPIES), 1 + _MAX_COPIED // len(items))
    for number in range(1, count + 1):
        if varying is None:
            copies += items
        else:
            copies += [_shifted(item, varying.drawer, number * step) for item in items]
    gap = run.stop
    if draws.random() >= 0.7:
        gap = _gap(parts, draws)
    parts[gap:gap] = copies


def _shifted(node: Node | None, drawer: Maker, offset: int) -> Node | None:
    """Return a copy in which a drawer's numbers are shifted, or else its values are drawn anew."""
    if node is None:
        return None
    if node.drawer is drawer:
        if offset and type(node.choice) is int:
            return Node(drawer, node.choice + offset)
        return None
    if not node.parts:
        return node
    return node.with_parts([_shifted(part, drawer, offset) for part in node.parts])


def _move(parts: Parts, _drawer: Maker, draws: Draws) -> None:
    run = _run(parts, draws)
    items = parts[run]
    del parts[run]
    gap = _gap(parts, draws)
    parts[gap:gap] = items


def _splice(parts: Parts, drawer: Maker, draws: Draws) -> None:
    other = draws.pick(drawer.donors).parts if drawer.donors else [None]
    gap = _gap(parts, draws)
    if draws.random() < 0.6:  # the end of a short find is the part that matters
        parts += other[int(draws.random() * len(other)) :]
    elif draws.random() < 0.4:
        parts[gap:gap] = other
    else:
        parts[gap:gap] = other[_run(other, draws)]


_WEIGHTS: Final = {
    _vary: 8,
    _rename: 1,
    _redraw: 4,
    _relate: 4,
    _borrow: 2,
    _wrap: 3,
    _in_sequence(_insert): 8,
    _in_sequence(_delete): 3,
    _in_sequence(_repeat): 4,
    _in_sequence(_move): 1,
    _in_sequence(_splice): 4,
}
_MUTATIONS: Final = weighted(_WEIGHTS)
