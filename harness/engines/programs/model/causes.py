"""Tells apart the inputs that break one property, which has no stack to identify its bugs."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, Sample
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

MOST_CAUSES: Final = 6
"""The number of different violations of one property that a worker reports."""
OTHER_CAUSE: Final = "it may have the same cause as another violation of the property"
_MOST_SHOWN: Final = 3

Cause = frozenset[str]


def cause_of(sample: Sample, knowledge: Knowledge) -> Cause:
    """Return the calls and the kinds of values that a program has, apart from the tests' values."""
    found = {f"{it.attribute}()" for it in sample.program.steps[:-1] if it.kind != CALL}
    for _, value, _, site in knowledge.places(sample):
        if not site.knows(value):
            parts = value[2:] if tag_of(value) == MAKE else [value]
            found.update(f"{it} in {site.root.name}" for part in parts for it in _traits(part))
    return frozenset(found)


def features_of(program: Program) -> Iterator[tuple[object, ...]]:
    """Yield the callables of a program, alone and with each keyword and flag."""
    for step in program.steps:
        yield (step.key,)
        for key, value in step.keywords.items():
            yield (step.key, key, value) if type(value) is bool else (step.key, key)


def described(cause: Cause) -> str:
    """Return a few words for a cause."""
    return " and ".join(sorted(cause, key=lambda it: (it.endswith("()"), it))[:_MOST_SHOWN])


def _traits(value: Value) -> Iterator[str]:
    text = value[-1] if tag_of(value) in (BYTES, FILE) else value
    if length(value) == 0:
        yield "an empty value"
    elif type(text) is str:
        yield from (
            repr(it) if it.isascii() else "non-ASCII text"
            for it in {*text}
            if not (it.isascii() and it.isalnum())
        )
    elif type(value) in (int, float) and value <= 0:
        yield "a negative number" if value else "0"
