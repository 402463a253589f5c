"""Dispatches a suite's input to a scenario by name. The scale in the input is ignored."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.support.errors import FarmError

Scenario = Callable[[Project], str]
"""A function that runs a scenario and returns its summary."""


def play(data: bytes, project: Project, known: Mapping[str, Scenario]) -> str:
    """Run the scenario that `data` names and return its summary.

    Raise FarmError if it is unknown.
    """
    name = data.decode("utf-8", "replace").partition(" ")[0]
    if name not in known:
        raise FarmError(f"{data[:40]!r} is not a scenario; choose from: {', '.join(known)}")
    return known[name](project)
