"""Minimizes Hypothesis test cases, which are sequences of choices, in its shrinker's order.

Fewer choices come first, then simpler ones. A number is simpler if it is nearer to 0, and a string
if it is shorter. The size of the serialized bytes does not matter.
"""

from __future__ import annotations

import dataclasses
import functools
import itertools
import math
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from fuzzfarm.harness.workers.protocol.outlines import Item, Outline
from fuzzfarm.targets.support.stored_choices import choices_from_bytes, choices_to_bytes
from fuzzfarm.triage.minimize.passes.sequences import (
    blocks,
    cut_head,
    cut_tail,
    lowest,
    pairs,
    windows,
    without,
)
from fuzzfarm.triage.minimize.problem import Pass, Problem, compose
from fuzzfarm.triage.minimize.search import RANKS

Choices = tuple[Any, ...]
"""The booleans, integers, floats, strings and bytes that a test drew, in order."""
Outlines = Callable[[bytes, bool], Outline]
"""A function that returns a stored test case's outline, with alternative steps if asked."""

FEW_STEPS = 6
"""The most steps of a test case for which replacing all of them by one other step is tried."""
VERY_FEW_STEPS = 3
"""The most steps for which each adjacent pair is also replaced, at hundreds of attempts a pair."""
COUNTS_UP_TO = 64
"""The most choices of a test case in which each integer is tried as a count of what follows."""
MAX_ITEM = 3
"""The most choices that make up one counted item."""
_RULE = re.compile(r"(?:(?<=F)|(?<=Fi))i(?=[Fb])")
"""The pattern of a rule index in a string of choice types (F: False, b: True, i: integer)."""
SIMPLE = "0a A\n\0"
"""The replacements that are tried for each character and byte."""


@dataclasses.dataclass(frozen=True, slots=True)
class Cases:
    """The `Format` of stored test cases. `head` precedes the choices and names their test."""

    head: bytes = b""
    outline: Outlines | None = None
    name: str = "choices"

    def parse(self, case: bytes) -> Choices:
        """Return the choices; raise ValueError if the bytes are not a test case."""
        choices = choices_from_bytes(case[len(self.head) :])
        if choices is None or not case.startswith(self.head):
            raise ValueError("no test case")
        return tuple(choices)

    def dumps(self, shape: Choices) -> bytes:
        """Return `head` followed by the choices in Hypothesis's serialization."""
        return self.head + choices_to_bytes(shape)

    def order(self, case: bytes) -> Any:
        """Return a sort key that puts simpler test cases first, or None for invalid bytes."""
        try:
            choices = self.parse(case)
        except ValueError:
            return None
        return len(choices), tuple(map(_plainness, choices))

    def passes(self) -> tuple[Pass[bytes], ...]:
        """Return all passes, from coarse to fine."""
        several: tuple[Pass[Choices], ...] = (
            self._parts,
            self._other_steps,
            cut_tail,
            blocks,
            counted,
            windows,
            pairs,
            numbers,
            together,
            contents,
        )
        return tuple(compose(self, pass_) for pass_ in several)

    def _parts(self, problem: Problem[Choices]) -> None:
        """Remove whole steps of a state machine, or whole items of lists.

        Any other deletion changes how the later choices are read, and a slow test allows only few
        attempts.
        """
        outline = self._outline(problem.current)
        parts = _parsed((outline.beginning, *outline.steps))
        plain = tuple(itertools.chain(*parts))
        if not plain or not (plain == problem.current or problem.is_interesting(plain)):
            _guessed_steps(problem)
        elif outline.steps:
            _known_steps(problem, parts[0], parts[1:])
        else:
            _known_items(problem, outline.lists)

    def _other_steps(self, problem: Problem[Choices]) -> None:
        """Replace all steps, or two adjacent steps, with one other step.

        Even if no step can be removed, another rule or other arguments may have the effect of
        several steps.
        """
        is_machine = self.outline is not None and len(_step_starts(problem.current)) > 2
        if not is_machine or not 1 < len(self._outline(problem.current).steps) <= FEW_STEPS:
            return
        outline = self._outline(problem.current, spare=True)
        beginning, *steps = _parsed((outline.beginning, *outline.steps))
        spare = _parsed(outline.spare)
        positions = range(len(steps) - 1 if len(steps) <= VERY_FEW_STEPS else 0)
        kept = [([], []), *((steps[:at], steps[at + 2 :]) for at in positions)]
        ways = ((beginning, *before, one, *after) for before, after in kept for one in spare)
        problem.first((*[*itertools.chain(*way)][:-1], True) for way in ways)  # True stops it

    def _outline(self, case: Choices, *, spare: bool = False) -> Outline:
        return self.outline(self.dumps(case), spare) if self.outline else Outline()


def _parsed(parts: Iterable[bytes]) -> list[Choices]:
    return [tuple(choices_from_bytes(part) or ()) for part in parts]


def _known_steps(problem: Problem[Choices], beginning: Choices, steps: list[Choices]) -> None:
    def joined(numbers: list[int]) -> Choices:
        case = tuple(itertools.chain(beginning, *(steps[number] for number in numbers)))
        return case if numbers[-1] == len(steps) - 1 else (*case[:-1], True)  # True stops it

    _fewest(problem, len(steps), joined)


def _known_items(problem: Problem[Choices], lists: Sequence[Sequence[Item]]) -> None:
    """Remove items from each remaining list. Item positions refer to the case at the start."""
    whole = problem.current
    gone: set[int] = set()

    def lost(items: Sequence[Item], kept: list[int]) -> set[int]:
        others = set(range(len(items))).difference(kept)
        return gone.union(*(range(*items[number]) for number in others))

    def joined(items: Sequence[Item], kept: list[int]) -> Choices:
        positions = lost(items, kept)
        return tuple(choice for at, choice in enumerate(whole) if at not in positions)

    for items in lists:
        if len(items) > 1 and items[0][0] not in gone:
            gone = lost(items, _fewest(problem, len(items), functools.partial(joined, items)))


def _fewest(
    problem: Problem[Choices], count: int, joined: Callable[[list[int]], Choices]
) -> list[int]:
    """Return the indexes of the parts, out of `count`, that the failure needs.

    Try each part alone, and then remove ever smaller runs of parts until none can be removed.
    `joined` builds a test case from a list of indexes.
    """
    kept = list(range(count))
    alone = problem.first(joined([number]) for number in reversed(kept))
    if alone is not None:
        return [count - 1 - alone]
    size = count // 2
    while size:
        ways = [kept[:at] + kept[at + size :] for at in range(0, len(kept), size)]
        found = problem.first(map(joined, ways))
        if found is None:
            size //= 2
        else:
            kept = ways[found]
            size = min(size, len(kept) // 2)
    return kept


def _guessed_steps(problem: Problem[Choices]) -> None:
    """Remove runs of choices that look like steps, for test cases that have no outline."""
    size = len(_step_starts(problem.current)) // 2
    while size:
        number = 0
        while number < len(starts := _step_starts(problem.current)) - 1:
            case = problem.current
            ends = starts[min(number + size, len(starts) - 1) :][:2]  # either may be a false start
            if problem.first(_without_steps(case, starts[number], end) for end in ends) is None:
                number += size
        size //= 2


def _step_starts(case: Choices) -> list[int]:
    """Return the positions at which a state machine may draw a rule, and the end position.

    For each step, Hypothesis draws False (continue), the rule's index, and whether that rule is
    disabled. Before the first rule, it also draws how many rules are disabled.
    """
    kinds = "".join("F" if one is False else type(one).__name__[0] for one in case)
    return [*(found.start() for found in _RULE.finditer(kinds)), len(case)]


def _without_steps(case: Choices, start: int, end: int) -> Choices:
    if end == len(case):
        return (*case[: start - 1], True)  # True stops the state machine
    return (*case[:start], *case[end:])


def counted(problem: Problem[Choices]) -> None:
    """Decrement an integer and remove a few later choices, as for a count and one of its items."""
    while len(problem.current) <= COUNTS_UP_TO:
        if problem.first(_one_item_less(problem.current)) is None:
            return


def numbers(problem: Problem[Choices]) -> None:
    """Move every number as near to 0 as possible, from the last to the first."""
    for at in reversed(range(len(problem.current))):
        choice = problem.current[at]
        if isinstance(choice, bool):
            problem.is_interesting(_with(problem.current, (at,), False))
        elif isinstance(choice, int):
            _lower(problem, (at,))
        elif isinstance(choice, float):
            _lower_float(problem, at)


def together(problem: Problem[Choices]) -> None:
    """Lower equal or adjacent integers together, by the same amount."""
    case = problem.current
    whole = [at for at, choice in enumerate(case) if type(choice) is int and choice > 0]
    equal = {number: tuple(at for at in whole if case[at] == number) for number in set(case) - {0}}
    for positions in (*equal.values(), *itertools.pairwise(whole)):
        if len(positions) > 1:
            _lower(problem, positions)


def contents(problem: Problem[Choices]) -> None:
    """Make strings and bytes shorter, and then simpler."""
    for at in reversed(range(len(problem.current))):
        for pass_ in (cut_tail, cut_head, blocks, windows, _plainer):
            compose(_Content(problem.current, at), pass_)(problem)


@dataclasses.dataclass(frozen=True, slots=True)
class _Content:
    """A `Format` that exposes one string or bytes choice of a test case as a sequence."""

    case: Choices
    at: int
    name: str = "content"

    def parse(self, case: Choices) -> Any:
        if not isinstance(case[self.at], str | bytes):
            raise ValueError("no sequence")
        return case[self.at]

    def dumps(self, shape: Any) -> Choices:
        return _with(self.case, (self.at,), shape)


def _plainer(problem: Problem[Any]) -> None:
    case = problem.current
    for at in range(len(case)):
        case = problem.current
        simple = SIMPLE if isinstance(case, str) else SIMPLE.encode()
        problem.first(case[:at] + simple[one : one + 1] + case[at + 1 :] for one in range(6))


def _one_item_less(case: Choices) -> Iterator[Choices]:
    for at, number in enumerate(case):
        if type(number) is int and number > 0:
            fewer = _with(case, (at,), number - 1)
            for start in range(at + 1, len(case)):
                for size in range(1, min(MAX_ITEM, len(case) - start) + 1):
                    yield without(fewer, start, start + size)


def _lower(problem: Problem[Choices], positions: tuple[int, ...]) -> None:
    """Move the integers at these positions towards 0 by the same amount."""
    case = problem.current
    if positions[-1] >= len(case) or any(type(case[at]) is not int for at in positions):
        return
    if len(positions) == 1 and case[positions[0]] < 0:
        problem.is_interesting(_with(case, positions, -case[positions[0]]))
        case = problem.current
    least = min((case[at] for at in positions), key=abs)
    sign = -1 if least < 0 else 1

    def nearer(left: int) -> Choices:
        off = least - sign * left
        changed = list(case)
        for at in positions:
            changed[at] -= off
        return tuple(changed)

    lowest(problem, nearer, abs(least))


def _lower_float(problem: Problem[Choices], at: int) -> None:
    """Replace a float with a whole number if possible, and move that number towards 0."""
    choice = problem.current[at]
    if not math.isfinite(choice):
        problem.first(_with(problem.current, (at,), number) for number in (0.0, 1.0, 1e300))
    elif math.trunc(choice) != choice:
        whole = float(math.trunc(choice))
        problem.first(_with(problem.current, (at,), number) for number in (whole, whole + 1.0))
    case = problem.current
    if math.isfinite(case[at]) and math.trunc(case[at]) == case[at]:
        high = int(abs(case[at]))
        sign = math.copysign(1.0, case[at])
        lowest(problem, lambda number: _with(case, (at,), sign * number), high)


def _with(case: Choices, positions: tuple[int, ...], choice: Any) -> Choices:
    changed = list(case)
    for at in positions:
        changed[at] = choice
    return tuple(changed)


def _plainness(choice: Any) -> tuple[Any, ...]:
    """Return a sort key that orders choices of all types, the simplest first."""
    match choice:
        case bool():
            return 0, choice
        case int():
            return 1, abs(choice), choice < 0
        case float():
            if not math.isfinite(choice):
                return 2, 2, math.isnan(choice), choice < 0
            return 2, int(choice != math.trunc(choice)), abs(choice), choice < 0
        case bytes():
            return 3, len(choice), choice
    return 4, len(choice), tuple(map(_rank, choice))


@functools.lru_cache(4096)
def _rank(letter: str) -> int:
    return RANKS[ord(letter)] if ord(letter) < 256 else ord(letter)
