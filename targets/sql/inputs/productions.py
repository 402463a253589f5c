"""Grammars that can both generate a random text and find the derivation of a given text.

`grammar_files.py` describes the file format.
"""

from __future__ import annotations

import dataclasses
import functools
import re
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.targets.toolkit.drawing import Draw

START: Final = "statement"
MAX_TEXT: Final = 1500
MAX_STEPS: Final = 60_000
"""The number of matching steps after which a text counts as outside the grammar."""
MAX_DEPTH: Final = 9

BLANK: Final = re.compile(
    r"(?:[ \t\r\n]+|/\*(?:(?!/\*|\*/)[\s\S])*\*/|--(?:[ \t\r][^\n]*)?(?:\n|\Z))*"
)
"""The whitespace and comments that all dialects agree on. This excludes nested comments."""


@dataclasses.dataclass(frozen=True, slots=True)
class Lexical:
    """A token class, with its pattern and the samples to generate."""

    pattern: re.Pattern[str]
    samples: tuple[str, ...]

    def __post_init__(self) -> None:
        """Restrict digits and case folding to ASCII, because no vendor documents anything else."""
        flags = self.pattern.flags & ~re.UNICODE | re.ASCII
        object.__setattr__(self, "pattern", re.compile(self.pattern.pattern, flags))


@dataclasses.dataclass(frozen=True, slots=True, eq=False)
class Node:
    """A part of a rule's right-hand side. If `glued` is set, no space is generated before it."""

    kind: str
    """`text`, `lexical`, `rule`, `sequence`, `choice`, `optional` or `many`."""
    text: str = ""
    items: tuple[Node, ...] = ()
    glued: bool = False
    pattern: re.Pattern[str] | None = None
    least: int = 0
    separator: str = ""


@dataclasses.dataclass(frozen=True, slots=True)
class Match:
    """The range `start` to `end` of a text that matches a rule, with its nested matches."""

    rule: str
    start: int
    end: int
    parts: tuple[Match, ...]

    def walk(self) -> Iterator[Match]:
        """Yield this match and all nested matches."""
        yield self
        for part in self.parts:
            yield from part.walk()

    def path(self, at: int) -> tuple[str, ...]:
        """Return the names of the rules that cover the character at `at`, outermost first."""
        for part in self.parts:
            if part.start <= at < part.end:
                return (self.rule, *part.path(at))
        return (self.rule,)


class Productions:
    """The rules of one dialect. The constructor raises ValueError for an undefined name."""

    def __init__(
        self,
        rules: Mapping[str, Node],
        lexis: Mapping[str, Lexical],
        special: frozenset[tuple[str, int]] = frozenset(),
    ) -> None:
        for name, node in rules.items():
            _require_known(name, node, rules, lexis)
        self.rules = rules
        self.lexis = lexis
        self._above = _above(rules, START)
        chosen = (rules[name].items[number] for name, number in sorted(special))
        self.special = tuple(node for node in chosen if id(node) in self._above)
        """The alternatives that are specific to this dialect."""

    def write(
        self, draw: Draw, rule: str = START, budget: int = 60, through: Node | None = None
    ) -> str:
        """Generate a text for `rule`. After about `budget` tokens, only required parts are added.

        If `through` is given, the statement reaches that alternative by the shortest derivation.
        """
        return _Writer(self, draw, budget, self._heights, self._way(through)).text(rule)

    def write_rare(self, draw: Draw, budget: int) -> str:
        """Generate a statement with a part that is chosen evenly from all that may be left out.

        A random derivation seldom reaches a clause that lies behind many decisions. Half of the
        statements also have a second part from nearby, so that the options of a clause meet.
        """
        first = draw.choice(self._parts)
        way = self._way(first)
        if draw.chance(0.5):
            around = first
            for _ in range(draw.integer(2, 7)):
                around = self._above.get(id(around), around)
            way |= self._way(draw.choice(self._parts_below.get(id(around)) or (first,)))
        return _Writer(self, draw, budget, self._heights, way).text(START)

    def write_each(self, draw: Draw) -> Iterator[str]:
        """Generate the shortest statement with each part that may be left out."""
        return (self.write(draw, budget=0, through=part) for part in self._parts)

    def _way(self, node: Node | None) -> set[int]:
        """Return the nodes of the shortest derivation that reaches a node."""
        way: set[int] = set()
        while node is not None:
            way.add(id(node))
            node = self._above.get(id(node))
        return way

    @functools.cached_property
    def _parts(self) -> tuple[Node, ...]:
        """The reachable alternatives, optional parts and repeated parts."""
        found: list[Node] = []
        waiting = list(self.rules.values())
        for node in waiting:
            waiting += node.items
            found += node.items if node.kind in ("choice", "optional", "many") else ()
        return tuple(node for node in found if id(node) in self._above)

    @functools.cached_property
    def _parts_below(self) -> dict[int, list[Node]]:
        found: dict[int, list[Node]] = {}
        for part in self._parts:
            for above in self._way(part):
                found.setdefault(above, []).append(part)
        return found

    @functools.cached_property
    def _heights(self) -> dict[int, int]:
        # Computed lazily, because it is slow and a replay generates nothing.
        return _heights(self.rules)

    def match(self, text: str, rule: str = "statement") -> Match | None:
        """Return the derivation of `text` from `rule`, or None if there is none or a limit is
        hit."""
        if len(text) > MAX_TEXT:
            return None
        try:
            return _Reader(self, text).match(rule)
        except (RecursionError, _TooLongError):
            return None  # this is a limit of the matcher, so the text may still be valid


class _Writer:
    def __init__(
        self,
        grammar: Productions,
        draw: Draw,
        budget: int,
        heights: Mapping[int, int],
        way: set[int],
    ) -> None:
        self._way = way
        """The nodes that must be generated once."""
        self._grammar = grammar
        self._draw = draw
        self._left = budget
        self._heights = heights
        self._out: list[str] = []

    def text(self, rule: str) -> str:
        self._rule(rule, 0, glued=True)
        return "".join(self._out)

    def _rule(self, name: str, depth: int, *, glued: bool) -> None:
        self._write(self._grammar.rules[name], depth + 1, glued=glued)

    def _put(self, text: str, *, glued: bool) -> None:
        if self._out and not glued:
            self._out.append(" ")
        self._out.append(text)
        self._left -= 1

    def _write(self, node: Node, depth: int, *, glued: bool) -> None:
        kind = node.kind
        glued = glued or node.glued
        self._way.discard(id(node))
        if kind == "text":
            self._put(node.text, glued=glued)
        elif kind == "lexical":
            samples = self._grammar.lexis[node.text].samples
            self._put(self._draw.choice(samples), glued=glued)
        elif kind == "rule":
            self._rule(node.text, depth, glued=glued)
        elif kind == "sequence":
            for index, item in enumerate(node.items):
                self._write(item, depth, glued=glued and index == 0)
        elif kind == "choice":
            self._write(self._chosen(node, depth), depth, glued=glued)
        elif kind == "optional":
            wanted = self._left > 0 and depth < MAX_DEPTH * 2 and self._draw.chance(0.3)
            if wanted or id(node.items[0]) in self._way:
                self._write(node.items[0], depth, glued=glued)
        else:
            self._many(node, depth, glued=glued)

    def _chosen(self, node: Node, depth: int) -> Node:
        if self._way:
            for item in node.items:
                if id(item) in self._way:
                    return item
        if self._left > 0 and depth < MAX_DEPTH:
            return self._draw.choice(node.items)
        low = min(self._heights[id(item)] for item in node.items)
        return self._draw.choice([item for item in node.items if self._heights[id(item)] == low])

    def _many(self, node: Node, depth: int, *, glued: bool) -> None:
        times = max(node.least, 1) if id(node.items[0]) in self._way else node.least
        while self._left > 0 and times < node.least + 3 and self._draw.chance(0.35):
            times += 1
        for index in range(times):
            if index and node.separator:
                self._put(node.separator, glued=True)
            self._write(node.items[0], depth, glued=glued and index == 0)


class _TooLongError(Exception):
    """Matching exceeded `MAX_STEPS`."""


class _Reader:
    """A memoizing matcher that computes all possible end offsets for each node and start offset."""

    def __init__(self, grammar: Productions, text: str) -> None:
        self._grammar = grammar
        self._text = text
        self._ends: dict[tuple[int, int], tuple[int, ...]] = {}
        self._skipped: dict[int, int] = {}
        self._steps = 0

    def match(self, rule: str) -> Match | None:
        start = self._skip(0)
        size = len(self._text)
        for end in self._after(self._grammar.rules[rule], start):
            if self._skip(end) == size:
                return Match(rule, start, end, tuple(self._parts(rule, start, end)))
        return None

    def _skip(self, at: int) -> int:
        if at not in self._skipped:
            found = BLANK.match(self._text, at)
            self._skipped[at] = found.end() if found else at
        return self._skipped[at]

    def _after(self, node: Node, at: int) -> tuple[int, ...]:
        """Return the offsets at which `node` can end if it starts at `at`, after optional
        whitespace.
        """
        key = (id(node), at)
        known = self._ends.get(key)
        if known is None:
            self._steps += 1
            if self._steps > MAX_STEPS:
                raise _TooLongError
            self._ends[key] = ()  # this stops left recursion
            known = self._ends[key] = self._find(node, at)
        return known

    def _find(self, node: Node, at: int) -> tuple[int, ...]:
        kind, after = node.kind, self._after
        if kind in ("text", "lexical"):
            pattern = node.pattern or self._grammar.lexis[node.text].pattern
            found = pattern.match(self._text, self._skip(at))
            return () if found is None else (found.end(),)
        if kind == "rule":
            return after(self._grammar.rules[node.text], at)
        if kind == "sequence":
            offsets: tuple[int, ...] = (at,)
            for item in node.items:
                if len(offsets) == 1:
                    offsets = after(item, offsets[0])
                else:
                    offsets = _distinct([end for offset in offsets for end in after(item, offset)])
                if not offsets:
                    break
            return offsets
        if kind == "choice":
            return _distinct([end for item in node.items for end in after(item, at)])
        if kind == "optional":
            return _distinct([*after(node.items[0], at), at])
        return tuple(self._repeated(node, at))

    def _repeated(self, node: Node, at: int) -> Iterator[int]:
        seen = {at} if node.least == 0 else set()
        front = [at]
        first = True
        while front:
            following: list[int] = []
            for offset in front:
                start = offset
                if not first and node.separator:
                    start = self._skip(offset)
                    if not self._text.startswith(node.separator, start):
                        continue
                    start += len(node.separator)
                for end in self._after(node.items[0], start):
                    if end not in seen:
                        seen.add(end)
                        following.append(end)
            front = following
            first = False
        yield from sorted(seen, reverse=True)

    def _parts(self, rule: str, start: int, end: int) -> Iterator[Match]:
        yield from self._within(self._grammar.rules[rule], start, end)

    def _within(self, node: Node, at: int, end: int) -> Iterator[Match]:
        """Yield the rule matches in one derivation of `node` from `at` to `end`."""
        kind = node.kind
        if kind == "rule":
            start = self._skip(at)
            yield Match(node.text, start, end, tuple(self._parts(node.text, at, end)))
        elif kind == "sequence":
            yield from self._along(node.items, at, end)
        elif kind == "choice":
            way = next(item for item in node.items if end in self._after(item, at))
            yield from self._within(way, at, end)
        elif kind == "optional":
            if end != at:
                yield from self._within(node.items[0], at, end)
        elif kind == "many":
            yield from self._through(node, at, end)

    def _along(self, items: tuple[Node, ...], at: int, end: int) -> Iterator[Match]:
        stops = [frozenset({at})]
        for item in items:
            stops.append(frozenset(e for offset in stops[-1] for e in self._after(item, offset)))
        way = [end]
        for index in range(len(items) - 1, -1, -1):
            way.append(
                next(p for p in sorted(stops[index]) if way[-1] in self._after(items[index], p))
            )
        way.reverse()
        for index, item in enumerate(items):
            yield from self._within(item, way[index], way[index + 1])

    def _through(self, node: Node, at: int, end: int) -> Iterator[Match]:
        came: dict[int, tuple[int, int]] = {}
        front = [at]
        first = True
        while front and end not in came:
            following = []
            for offset in front:
                start = offset
                if not first and node.separator:
                    start = self._skip(offset)
                    if not self._text.startswith(node.separator, start):
                        continue
                    start += len(node.separator)
                for stop in self._after(node.items[0], start):
                    if stop not in came and stop > offset:
                        came[stop] = (offset, start)
                        following.append(stop)
            front = following
            first = False
        way = []
        offset = end
        while offset != at and offset in came:
            before, start = came[offset]
            way.append((start, offset))
            offset = before
        for start, stop in reversed(way):
            yield from self._within(node.items[0], start, stop)


def _distinct(offsets: list[int]) -> tuple[int, ...]:
    return tuple(dict.fromkeys(offsets) if len(offsets) > 1 else offsets)


def _require_known(
    name: str, node: Node, rules: Mapping[str, Node], lexis: Mapping[str, Lexical]
) -> None:
    if node.kind == "rule" and node.text not in rules:
        raise ValueError(f"rule {name} names an unknown rule: {node.text}")
    if node.kind == "lexical" and node.text not in lexis:
        raise ValueError(f"rule {name} names an unknown class: {node.text}")
    for item in node.items:
        _require_known(name, item, rules, lexis)


def _above(rules: Mapping[str, Node], start: str) -> dict[int, Node]:
    """Map each node to its parent on the shortest path from the start rule."""
    above: dict[int, Node] = {}
    waiting = [rules[start]] if start in rules else []
    for node in waiting:
        for inner in (rules[node.text],) if node.kind == "rule" else node.items:
            if id(inner) not in above and inner is not waiting[0]:
                above[id(inner)] = node
                waiting.append(inner)
    return above


def _heights(rules: Mapping[str, Node]) -> dict[int, int]:
    """Return each node's minimum derivation size, so that the generator can finish quickly."""
    far = 1 << 20
    heights: dict[int, int] = {}

    def height(node: Node) -> int:
        if node.kind in ("text", "lexical", "optional"):
            found = 1
        elif node.kind == "rule":
            found = 1 + heights.get(id(rules[node.text]), far)
        elif node.kind == "many" and node.least == 0:
            found = 1
        elif node.kind == "choice":
            found = min(map(height, node.items))
        else:
            found = sum(map(height, node.items))
        for item in node.items if node.kind in ("optional", "many") else ():
            height(item)
        heights[id(node)] = min(found, far)
        return heights[id(node)]

    for _ in range(len(rules)):
        before = dict(heights)
        for node in rules.values():
            height(node)
        if heights == before:
            break
    return heights
