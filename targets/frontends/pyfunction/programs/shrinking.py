"""Makes a failing program short, and moves its values back to those that the tests pass."""

from __future__ import annotations

import contextlib
import itertools
import math
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.programs import simpler_programs
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    CALL,
    DICT,
    FILE,
    FIRST_ITEM,
    MAKE,
    REF,
    SEQUENCES,
    Path,
    Program,
    Value,
    dumps,
    encoded,
    references,
    tag_of,
)

READABLE: Final = 20
"""The size in bytes up to which a value of the tests is better than a shorter one."""
ROUNDS: Final = 4
USUAL_YEAR: Final = 2020
_WITH_YEAR: Final = ([MAKE, "datetime:date"], [MAKE, "datetime:datetime"])


class Shrinker:
    """A reduction. `accepts` tries a program, and `usual` gives a position's recorded values."""

    def __init__(
        self,
        program: Program,
        accepts: Callable[[Program], bool],
        usual: Callable[[Program, Path], Sequence[Value]],
    ) -> None:
        self.best, self._accepts, self._usual = program, accepts, usual
        self._tried: set[bytes] = set()

    def run(self) -> None:
        """Reduce the program until nothing changes. An error of `accepts` ends this early."""
        for _ in range(ROUNDS):
            before = self.best
            self._steps()
            self._subclasses()
            self._options()
            self._values()
            if self.best is before:
                return

    def _try(self, program: Program) -> bool:
        program = self.best._replace(steps=program.steps)
        if (data := dumps(program)) in self._tried:
            return False
        self._tried.add(data)
        if not self._accepts(program):
            return False
        self.best = program
        return True

    def _steps(self) -> None:
        for index in reversed(range(len(self.best.steps))):
            steps = self.best.steps
            if index >= len(steps) or len(steps) == 1:
                continue
            # The users of a result may do as well with the object that it came from.
            for source in (index, *references(steps[index])[:1]):
                with contextlib.suppress(KeyError):
                    if self._try(simpler_programs.without_step(self.best, index, source)):
                        break

    def _subclasses(self) -> None:
        plain = simpler_programs.without_subclasses(self.best)
        if plain is not self.best:
            self._try(plain)
        while any(map(self._try, simpler_programs.with_fewer_members(self.best))):
            pass

    def _options(self) -> None:
        for index in range(len(self.best.steps)):
            for slot in reversed([slot for slot, _ in self.best.steps[index].slots()]):
                step = self.best.steps[index]
                if slot != 0 or step.kind == CALL:
                    self._try(self.best.with_step(index, step.without_slot(slot)))

    def _values(self) -> None:
        waiting: list[Path] = [path for path, _ in self.best.values() if len(path) == 2]
        for path in waiting:
            if tag_of(self.best.at(path)) == REF or self._is_usual(path):
                continue
            self._reduce(path)
            value = self.best.at(path)
            if first := FIRST_ITEM.get(tag_of(value)):
                waiting += [(*path, index) for index in range(first, len(value))]

    def _put(self, path: Path, value: Value) -> bool:
        return self._try(self.best.with_value(path, value))

    def _is_usual(self, path: Path) -> bool:
        """Return whether a value is a short one of the tests, after trying to make it one."""
        usual = sorted(self._usual(self.best, path), key=lambda value: len(encoded(value)))
        short = [value for value in usual if len(encoded(value)) <= READABLE]
        if encoded(self.best.at(path)) in map(encoded, short):
            return True
        # An empty or tiny value would look like the cause of the failure.
        short.sort(key=lambda value: not value or len(encoded(value)) < 3)
        return any(self._put(path, value) for value in short[:2])

    def _reduce(self, path: Path) -> None:
        value = self.best.at(path)
        tag = tag_of(value)
        if len(path) > 2 and path[-1] == 2 and self.best.at(path[:-1])[:2] in _WITH_YEAR:
            if value != USUAL_YEAR:
                self._put(path, USUAL_YEAR)
        elif type(value) in (int, float):
            while any(self._put(path, number) for number in _simpler(self.best.at(path))):
                pass
        elif type(value) is str:
            self._text(value, lambda text: self._put(path, text))
        elif tag in (BYTES, FILE) and value[-1]:
            self._text(value[-1], lambda text: self._put(path, [*value[:-1], text]))
        elif tag in (*SEQUENCES, DICT):
            width = 2 if tag == DICT else 1
            items = [value[at : at + width] for at in range(1, len(value), width)]
            _without_parts(items, lambda kept: self._put(path, [tag, *itertools.chain(*kept)]))

    def _text(self, text: str, put: Callable[[str], bool]) -> None:
        lines = _without_parts(text.splitlines(keepends=True), lambda kept: put("".join(kept)))
        text = "".join(_without_parts([*"".join(lines)], lambda kept: put("".join(kept))))
        for odd in sorted({char for char in text if not (char.isascii() and char.isprintable())})[
            :8
        ]:
            plain = (text.replace(odd, char) for char in "a1 ")
            text = next((candidate for candidate in plain if put(candidate)), text)


def _without_parts(items: list[Any], accepts: Callable[[list[Any]], bool]) -> list[Any]:
    """Return the items that remain after deleting runs of them, the long ones first."""
    size = len(items)
    while size:
        at = len(items) - size
        while at > -size and items:
            kept = items[: max(at, 0)] + items[at + size :]
            if len(kept) < len(items) and accepts(kept):
                items = kept
            at -= size if size > 3 else 1
        size = size // 2 if size > 4 else size - 1
    return items


def _simpler(number: float) -> Iterator[float]:
    kind = type(number)
    if kind is float and not math.isfinite(number):
        yield from (1.0, 0.0, -1.0)
        return
    smaller = (1, 0, 2, -1, abs(number), round(number), number // 1000, number // 10, number // 2)
    order = (abs(number), number < 0)
    for candidate in map(kind, smaller):
        if (abs(candidate), candidate < 0) < order or (candidate == 1 and number % 1):
            yield candidate
