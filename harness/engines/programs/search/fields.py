"""Offers the texts, files and numbers in a program as fields, for the strategies of all engines."""

from __future__ import annotations

import functools
import random
import re
from typing import Final

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownProgram, Place
from fuzzfarm.targets.frontends.pyfunction.contents import bytes_of, text_of
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    FILE,
    MAKE,
    Path,
    Program,
    Value,
    dumps,
    encoded,
    tag_of,
    within,
)
from fuzzfarm.targets.toolkit.generation.fields import Field

MOST_FIELDS: Final = 24
_MARK: Final = "\0field\0"
_NUMBER: Final = re.compile(rb"-?[1-9][0-9]{0,30}")
_WITH_CONTENT: Final = ("io:", "builtins:bytearray", "builtins:memoryview", "pathlib:Path")


class _Put:
    """A function that puts other content at one position, without encoding the rest again."""

    def __init__(self, program: Program, path: Path, value: Value) -> None:
        self._program, self._path, self._value = program, path, value

    @functools.cached_property
    def _around(self) -> tuple[bytes, bytes, bytes]:
        """The stored program before the position, the mark, and the program after it."""
        marked: Value = _MARK
        if tag_of(self._value):
            marked = [*self._value[:-1], _MARK]
        return dumps(self._program.with_value(self._path, marked)).partition(encoded(_MARK))

    def __call__(self, content: bytes) -> bytes:
        before, _, after = self._around
        if type(self._value) is int:
            if not _NUMBER.fullmatch(content):
                content = b"0"
            return before + content + after
        if type(self._value) is str:
            return before + encoded(text_of(content)) + after
        return before + encoded(content.decode("latin-1")) + after


def fields_of(sample: KnownProgram, knowledge: Knowledge, rng: random.Random) -> list[Field]:
    """Return the fields of a program. Options have none, and numbers have no weight."""
    program, found = sample.program, []
    for place in knowledge.places(sample):
        path, value = place.path, place.value
        if tag_of(value) == MAKE and value[1].startswith(_WITH_CONTENT):
            path, value = list(within(value, path))[-1]  # such as the text in a StringIO
        content = _content(value)
        if content is not None and not place.site.is_option:
            weight = _weight(place, len(content), len(program.steps))
            found.append(Field(content, _Put(program, path, value), place.site, weight))
    if len(found) > MOST_FIELDS:
        found.sort(key=lambda field: -field.weight * rng.random())
    return found[:MOST_FIELDS]


def excerpt(data: bytes, rng: random.Random) -> bytes:
    """Return a few hundred bytes of a long text or file: its beginning, and some later lines."""
    separator = b"\n\n" if data.count(b"\n\n") > 3 else b"\n"
    parts = data.split(separator)
    if len(parts) < 4 or b"\0" in data:
        return data[: rng.choice((128, 256, 512, 1000))]
    start = rng.randrange(len(parts))
    beginning = parts[: rng.choice((0, 1, 1, 3))]
    return separator.join((*beginning, *parts[start : start + 3], b""))[:1500]


def _content(value: Value) -> bytes | None:
    if type(value) in (str, int):
        return bytes_of(str(value))
    if tag_of(value) in (BYTES, FILE) and value[-1] is not None:
        return bytes(value[-1], "latin-1")
    return None


def _weight(place: Place, size: int, steps: int) -> float:
    if type(place.value) is int:
        return 0.0
    weight: float = min(size + 1, 200) ** 0.5
    if place.site.is_main:
        weight *= 3
    if place.path[0] == steps - 1:
        weight *= 2
    return weight
