"""Rewrites a stored program for another version, in which its callables may have other names."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.programs.program import Step, dumps, loads

MOST: Final = 12
"""The number of combinations of names that are tried. A wrong guess only costs a replay."""


def variants(data: bytes, other_names: Callable[[str], Iterable[str]]) -> list[bytes]:
    """Return the program with other names for its callables, or nothing for any other input."""
    program = loads(data)
    if program is None:
        return []
    names = [*dict.fromkeys(step.name for step in program.steps)]
    choices = [[*other_names(name)] or [name] for name in names]
    found = []
    for chosen in itertools.islice(itertools.product(*choices), MOST):
        renamed = dict(zip(names, chosen, strict=True))
        steps = [step._replace(name=renamed[step.name]) for step in program.steps]
        found.append(dumps(program._replace(steps=steps)))
        found.append(dumps(program._replace(steps=[*map(_by_position, steps)])))
    return [variant for variant in dict.fromkeys(found) if variant != data]


def _by_position(step: Step) -> Step:
    """Return the call without its keywords' names, which may differ in the other version."""
    return step._replace(arguments=[*step.arguments, *step.keywords.values()], keywords={})
