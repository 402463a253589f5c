"""Tells apart the inputs that break one property, which has no stack to identify its bugs."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownProgram
from fuzzfarm.harness.engines.programs.model.sites import length
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    CALL,
    FILE,
    MAKE,
    Program,
    Value,
    tag_of,
)

_MOST_SHOWN: Final = 3

Cause = frozenset[str]


class Feature(NamedTuple):
    """A use of a callable, or of one of its keywords."""

    call: str
    keyword: str = ""
    flag: bool | None = None
    """The keyword's value, if that is a boolean."""


def cause_of(sample: KnownProgram, knowledge: Knowledge) -> Cause:
    """Return the calls and the kinds of values that a program has, apart from the tests' values."""
    found = {f"{step.attribute}()" for step in sample.program.steps[:-1] if step.kind != CALL}
    for _, value, _, site in knowledge.places(sample):
        if site.knows(value):
            continue
        parts = value[2:] if tag_of(value) == MAKE else [value]
        found.update(f"{trait} in {site.root.name}" for part in parts for trait in _traits(part))
    return frozenset(found)


def features_of(program: Program) -> Iterator[Feature]:
    """Yield the callables of a program, alone and with each keyword and flag."""
    for step in program.steps:
        yield Feature(step.key)
        for keyword, value in step.keywords.items():
            yield Feature(step.key, keyword, value if type(value) is bool else None)


def described(cause: Cause) -> str:
    """Return a few words for a cause."""
    values_first = sorted(cause, key=lambda trait: (trait.endswith("()"), trait))
    return " and ".join(values_first[:_MOST_SHOWN])


def _traits(value: Value) -> Iterator[str]:
    text = value[-1] if tag_of(value) in (BYTES, FILE) else value
    if length(value) == 0:
        yield "an empty value"
    elif type(text) is str:
        for character in set(text):
            if not character.isascii():
                yield "non-ASCII text"
            elif not character.isalnum():
                yield repr(character)
    elif type(value) in (int, float) and value <= 0:
        yield "a negative number" if value else "0"
