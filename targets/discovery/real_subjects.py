"""Finds the installed third-party subjects that a run on built-in references has left untested."""

from __future__ import annotations

import contextlib
import fnmatch
from collections.abc import Collection, Iterable

from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError


def untested(target: str, selections: Iterable[str], tested: Collection[str]) -> list[str]:
    """Return a selection for each real subject of a target that can run and has untested jobs.

    The result keeps to the checks in the run's `selections`. `tested` are the names of its jobs.
    """
    registry = discover(names=[target])
    if target not in registry.found:
        return []
    subjects = registry.found[target].target.subjects
    names = [name for name, subject in subjects.items() if requirements.is_third_party(subject)]
    texts = [f"{scope}@{name}" for scope in _scopes(target, selections) for name in names]
    return [text for text in texts if _runnable_jobs(text, registry).difference(tested)]


def _scopes(target: str, selections: Iterable[str]) -> list[str]:
    """Return `TARGET:CHECK` for each check that was selected, or `TARGET` if all were."""
    checks = []
    for text in selections:
        with contextlib.suppress(FarmError):  # a path selects no built-in target
            pattern = parse(text)
            if fnmatch.fnmatchcase(target, pattern.target.lower()):
                checks.append(pattern.check)
    if not checks or None in checks:
        return [target]
    return [f"{target}:{check}" for check in dict.fromkeys(checks)]


def _runnable_jobs(text: str, registry: Registry) -> set[str]:
    try:
        runnable, _ = requirements.require(select([text], registry))
    except FarmError:  # `fuzz run` would reject the selection
        return set()
    return {item.name for item in runnable}
