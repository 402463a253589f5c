"""Inputs of the suites here: the name of a scenario, and a scale that none of them needs."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.support.errors import FarmError

Scenario = Callable[[Project], str]
"""Function that plays a scenario, and returns its figures."""


def play(data: bytes, project: Project, known: Mapping[str, Scenario]) -> str:
    """Figures of the scenario that the input names; FarmError when there is none."""
    name = data.decode("utf-8", "replace").partition(" ")[0]
    if name not in known:
        raise FarmError(f"{data[:40]!r}: write a scenario: {', '.join(known)}")
    return known[name](project)
