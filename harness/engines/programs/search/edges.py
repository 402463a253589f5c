"""Tries the simplest boundaries of a call one by one, which chance would take long to combine."""

from __future__ import annotations

import collections
import itertools
import random
import re
import string
import types
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownProgram, Place
from fuzzfarm.harness.engines.programs.model.learning import Properties
from fuzzfarm.harness.engines.programs.model.sites import ValueSite, is_container
from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    DICT,
    FILE,
    METHOD,
    REF,
    SET,
    Program,
    Property,
    Step,
    Value,
    tag_of,
)

MOST_PLACES, MOST_OPTIONS = 12, 24
"""The numbers of values and of optional parameters that are changed for one program."""
MOST_NUMBERS, _OF_OPTION = 4, 3
READ_EDGES, MOST_READS = 6, 8
"""The number of a program's edges after which its object is read, and of the reads for each."""
SWEEPS: Final = 4
"""The number of programs in which one parameter gets all special characters."""
_SPECIALS: Final = (*string.punctuation, *string.whitespace, "é", "😀", "%20")
_OF_TEXTS: Final = (
    *properties.OF_WRITERS,
    properties.INVERSE,
    properties.REREAD,
    properties.IDEMPOTENCE,
)
_NUMBER: Final = re.compile(r"(?<![A-Za-z])[0-9]+")


def edges_of(sample: KnownProgram, knowledge: Knowledge) -> Iterator[Program]:
    """Yield the program with one value at an edge, one call repeated, or one more option."""
    program = Program(sample.program.steps)
    places = sorted(knowledge.places(sample), key=lambda place: (len(place.path), -place.path[0]))
    yield from _at_edges(program, places)
    last, step = len(program.steps) - 1, program.steps[-1]
    for index in [at for at in range(last) if program.steps[at].kind == METHOD][-_OF_OPTION:]:
        yield program.inserted(last, [program.steps[index]])
    known = knowledge.of(step)
    for site in known.signature.options(len(step.arguments) - known.offset)[:MOST_OPTIONS]:
        if site.name in step.keywords:
            continue
        for value in _settings(site):
            yield program.with_step(last, step.with_slot(site.name, value))


def reads_after(
    sample: KnownProgram, knowledge: Knowledge, rng: random.Random
) -> Iterator[Program]:
    """Yield the program, also with a last argument at an edge, and then a read of its object.

    A constructor or a method often stores a value without looking at it. The edge then reaches no
    new code and is not kept, although a later call fails on it.
    """
    program, last = Program(sample.program.steps), len(sample.program.steps) - 1
    step = program.steps[last]
    is_made = isinstance(knowledge.of(step).member.function, type)
    is_change = step.kind in (METHOD, SET) and sample.kinds[last] is types.NoneType
    if not (is_made or (is_change and tag_of(step.arguments[0]) == REF)):
        return
    index = last if is_made else step.arguments[0][1]
    reads = [
        Step(known.member.kind, known.member.name, [[REF, index]])
        for known in knowledge.of_class(sample.kinds[index])
        if known.member.kind != SET
        and not (known.signature.required or known.member.name in knowledge.left_out)
    ]
    places = sorted(knowledge.places(sample, last), key=lambda place: len(place.path))
    for written in (program, *itertools.islice(_at_edges(program, places), READ_EDGES)):
        for read in rng.sample(reads, min(len(reads), MOST_READS)):
            yield Program([*written.steps, read])


class Specials:
    """Puts each character that often needs an escape into each text that is written or read."""

    def __init__(self, knowledge: Knowledge, rng: random.Random) -> None:
        self._knowledge, self._rng = knowledge, rng
        self._sweeps: collections.Counter[tuple[object, ...]] = collections.Counter()

    def of(self, sample: KnownProgram, prop: Property) -> Iterator[Program]:
        """Yield the program with the property and one more character, up to `SWEEPS` times."""
        program = Program(sample.program.steps, prop)
        places = (place for place in self._knowledge.places(sample) if type(place.value) is str)
        for path, text, _, site in itertools.islice(places, MOST_PLACES):
            key = (properties.family(prop), site)
            self._sweeps[key] += 1
            if self._sweeps[key] > SWEEPS or site.is_option:
                continue
            for special in _SPECIALS:
                at = self._rng.randint(min(len(text), 1), max(len(text) - 1, min(len(text), 1)))
                yield program.with_value(path, f"{text[:at]}{special}{text[at:] or 'a'}")


class PropertyEdges:
    """Combines the edges of a program with the properties that apply to it."""

    def __init__(self, knowledge: Knowledge, learned: Properties, rng: random.Random) -> None:
        self._knowledge, self._learned, self._rng = knowledge, learned, rng
        self._specials = Specials(knowledge, rng)

    def of(self, sample: KnownProgram) -> Iterator[Program]:
        """Yield the edges with one property each, and then the special characters."""
        for program in edges_of(sample, self._knowledge):
            if found := self._learned.of(sample):
                yield program._replace(prop=self.one_of(found))
            else:
                yield program
        for prop in self._learned.of(sample):
            if prop.kind in _OF_TEXTS:
                yield from self._specials.of(sample, prop)

    def one_of(self, found: Sequence[Property]) -> Property:
        """Choose a property. A copy rarely depends on an object's values, but its text does."""
        rare = (*properties.OF_OBJECTS, properties.ARGUMENTS)
        weights = [1 if prop.kind in rare else 6 for prop in found]
        return self._rng.choices(found, weights)[0]


def _at_edges(program: Program, places: list[Place]) -> Iterator[Program]:
    for place in places[:MOST_PLACES]:
        yield from (
            program.with_value(place.path, edge) for edge in _edges(place) if edge != place.value
        )


def _edges(place: Place) -> list[Value]:
    value, tag = place.value, tag_of(place.value)
    if type(value) in (int, float):
        return [type(value)(0), type(value)(1), -value or type(value)(-1)]
    if type(value) is str and not place.site.is_option:
        numbers = itertools.islice(_NUMBER.finditer(value), MOST_NUMBERS)
        others = (
            value[: number.start()] + new + value[number.end() :]
            for number in numbers
            for new in "x0"
        )
        return ["", value[:1], value[:-1], value.rstrip().rpartition("\n")[0] or " ", *others]
    if tag in (BYTES, FILE) and value[-1]:
        return [[*value[:-1], value[-1][:size]] for size in (0, len(value[-1]) // 2, -1)]
    if tag == DICT:
        return [[tag], value[:3]]
    if is_container(value):
        return [[tag], value[:2], [*value, *value[1:]]]
    if type(value) is bool:
        return [not value]
    return []


def _settings(site: ValueSite) -> list[Value]:
    choices = [not site.default] if type(site.default) is bool else hints.choices(site.hint)
    plain = [
        choice for choice in choices if type(choice) in (bool, int, str) and choice != site.default
    ]
    return (plain or site.values or site.words)[:_OF_OPTION]
