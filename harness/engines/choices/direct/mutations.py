"""Mutates the tree of a test case: its values, its subtrees, and runs of items or steps."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.engines.choices.direct.draws import Draws
from fuzzfarm.harness.engines.choices.direct.nodes import Edit, Maker, Node, NodeIndex, Site, edited

STACKED: Final = 0.35
"""The probability of each further mutation of the same test case."""
MAX_ITEMS: Final = 400
MAX_DONORS: Final = 60
_COPIES: Final = (1, 1, 1, 2, 3, 5, 9, 17, 40)
Parts = list[Node | None]


def mutant(parent: NodeIndex, draws: Draws, least_edits: int = 1) -> Node | None:
    """Return the hints for a mutant, or None if the test case has nothing to change."""
    edits: list[Edit] = []
    while parent.sites and (len(edits) < least_edits or draws.random() < STACKED):
        edits += draws.pick(_MUTATIONS)(parent, draws)
    # An edit relies on the kind of its node, which another edit of that node may change.
    return edited(parent.root, [*dict(edits).items()]) if edits else None


def shortened(parent: NodeIndex, draws: Draws) -> Node | None:
    """Return the hints for a mutant with fewer items or steps, or None if all lists are short."""
    sites = [site for site in parent.sequences if len(site[1].parts) > 3]
    if not sites:
        return None
    site = draws.pick(sites)
    parts = list(site[1].parts)
    length = 1 + int(draws.random() ** 2 * (len(parts) - 1))
    start = draws.pick((0, len(parts) - length, int(draws.random() * (len(parts) - length))))
    del parts[start : start + length]
    return edited(parent.root, put(site, site[1].with_parts(parts)))


def extended(parent: NodeIndex, draws: Draws) -> Node:
    """Return the hints for a state machine's test case with a few more steps at its end."""
    start, steps = parent.root.parts
    more = [None] * draws.pick((1, 1, 1, 2, 3, 5))
    return parent.root.with_parts([start, steps and steps.with_parts([*steps.parts, *more])])


def donate(found: NodeIndex, rng: random.Random) -> None:
    """Offer the nodes of a find to all tests that use the same strategies."""
    for drawer, nodes in found.by_drawer.items():
        if len(drawer.donors) >= MAX_DONORS:
            del drawer.donors[rng.randrange(MAX_DONORS)]
        drawer.donors.append(rng.choice(nodes))


def put(site: Site, node: Node | None) -> list[Edit]:
    """Return the edit that replaces a node."""
    return [(site[0], lambda _: node)]


def _vary(parent: NodeIndex, draws: Draws) -> list[Edit]:
    if not parent.choices:
        return []
    site = draws.pick(parent.choices)
    return put(site, site[1].drawer.varied(site[1], draws))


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
    return put(draws.pick(parent.sites), None)


def _relate(parent: NodeIndex, draws: Draws) -> list[Edit]:
    """Replace a node with a similar one of the same test case, or with a variant of that.

    The other node may be above or below it, which nests or flattens a recursive value.
    """
    site = draws.pick(parent.sites)
    old = site[1]
    others = [draws.pick(parent.sites)[1] for _ in range(3)]
    others.insert(draws.pick((0, 0, 3)), draws.pick(parent.by_drawer[old.drawer]))
    for other in others:
        if other is old or type(other.drawer) is not type(old.drawer):
            continue
        if draws.random() < 0.65:
            return put(site, other)
        if other.drawer.is_primitive:
            return put(site, other.drawer.varied(other, draws))
        return put(site, edited(other, _vary(NodeIndex(other), draws)))
    return []


def _borrow(parent: NodeIndex, draws: Draws) -> list[Edit]:
    site = draws.pick(parent.sites)
    donors = site[1].drawer.donors
    return put(site, draws.pick(donors)) if donors else []


def _wrap(parent: NodeIndex, draws: Draws) -> list[Edit]:
    """Put a subtree inside another value of its strategy, which makes a recursive value deeper."""
    site = draws.pick(parent.sites)
    drawer = site[1].drawer
    if not site[1].parts or not drawer.donors:
        return []
    outer = draws.pick(drawer.donors)
    places = [place for place in NodeIndex(outer).sites if type(place[1].drawer) is type(drawer)]
    return put(site, edited(outer, put(draws.pick(places), site[1]))) if places else []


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
        path, _ = parent.sequences[int(draws.random() ** 2 * len(parent.sequences))]
        return [(path, changed)]

    return mutation


def _gap(parts: Parts, draws: Draws) -> int:
    return len(parts) if draws.random() < 0.4 else int(draws.random() * (len(parts) + 1))


def _run(parts: Sequence[Node | None], draws: Draws) -> slice:
    length = 1 + int(draws.random() ** 3 * len(parts))
    start = int(draws.random() * (len(parts) - length + 1))
    return slice(start, start + length)


def _insert(parts: Parts, _drawer: Maker, draws: Draws) -> None:
    gap = _gap(parts, draws)
    parts[gap:gap] = [None] * draws.pick((1, 1, 1, 2, 3, 6, 15))


def _delete(parts: Parts, _drawer: Maker, draws: Draws) -> None:
    run = _run(parts, draws)
    del parts[run.start : None if draws.random() < 0.25 else run.stop]


def _repeat(parts: Parts, _drawer: Maker, draws: Draws) -> None:
    """Repeat a run, either exactly or with one kind of value that differs in each copy."""
    run = _run(parts, draws)
    items = parts[run]
    if not items:
        parts.append(None)
        return
    varying = draws.pick(items) if draws.random() < 0.6 else None
    while varying is not None and varying.parts:
        varying = draws.pick(varying.parts)
    step = draws.pick((1, 1, -1, 0, 0))
    copies = []
    for number in range(1, 1 + min(draws.pick(_COPIES), 1 + 60 // len(items))):
        if varying is None:
            copies += items
        else:
            copies += [_shifted(item, varying.drawer, number * step) for item in items]
    gap = run.stop if draws.random() < 0.7 else _gap(parts, draws)
    parts[gap:gap] = copies


def _shifted(node: Node | None, drawer: Maker, offset: int) -> Node | None:
    """Return a copy in which a drawer's numbers are shifted, or else its values are drawn anew."""
    if node is None:
        return None
    if node.drawer is drawer:
        return Node(drawer, node.choice + offset) if offset and type(node.choice) is int else None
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
    else:
        parts[gap:gap] = other if draws.random() < 0.4 else other[_run(other, draws)]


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
_MUTATIONS: Final = [mutation for mutation, weight in _WEIGHTS.items() for _ in range(weight)]
