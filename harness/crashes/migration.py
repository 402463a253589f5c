"""Converts the failures that earlier versions stored to the form that they would have today."""

from __future__ import annotations

import dataclasses
import pathlib
import re
from collections.abc import Iterator

from fuzzfarm.harness.crashes.facts import Example
from fuzzfarm.harness.early_start import ROOT
from fuzzfarm.harness.failures.failure import Failure, Frame, with_project
from fuzzfarm.harness.failures.fingerprint import coarser, title
from fuzzfarm.targets.support.moved import current_name

NAME = "fuzzfarm"
"""The package that holds the rooms."""
TYPES = {"harness.failure.Hang": "Hang", "targets.oracles.Violation": "Violation"}
"""Classes of the farm's own, as they were called in failures → as they are."""
_CHILD = re.compile(r"(?P<place>.+)/harness/children/(\w+/)*\w+\.py")
"""File of whatever drove the subject."""
_ROOMS = frozenset(("targets", "harness", "triage", "reports"))


def today(failure: Failure) -> Failure:
    """The failure with the names that it would have if it happened now.

    The farm's frames are known by where they lie: beside those of the child that drove the subject.
    A project of the user's may have packages that are called like the rooms.
    """
    places = {place for frame in _frames(failure) for place in _place_of_farm(frame)}
    return _renamed(failure, tuple(places))


def today_modules(names: tuple[str, ...]) -> tuple[str, ...]:
    """Prefixes of modules: those that the farm has by this name are below its package now."""
    return tuple(f"{NAME}.{name}" if _is_ours(name) else name for name in names)


def named_by_project(example: Example, target: str) -> Example:
    """Return an example from before fingerprint version 8 with its project's frames marked.

    The title is made again where it named a library or an exception group.
    """
    failure = with_project(example.failure) if target == "pytest" else example.failure
    is_outdated = failure.members or coarser(failure, example.own)
    shown = title(failure, example.own) if is_outdated else example.title
    return dataclasses.replace(example, failure=failure, title=shown)


def _frames(failure: Failure) -> Iterator[Frame]:
    yield from failure.frames
    for link in (*failure.chain, *failure.members):
        yield from _frames(link)


def _place_of_farm(frame: Frame) -> Iterator[str]:
    """The folder that the rooms lay in, if this frame is of a child."""
    found = _CHILD.fullmatch(frame.file)
    if found and (frame.module == "__main__" or frame.module.startswith("harness.children.")):
        yield found["place"]


def _renamed(failure: Failure, places: tuple[str, ...]) -> Failure:
    return dataclasses.replace(
        failure,
        type=_type(failure.type) if places or failure.type in TYPES else failure.type,
        frames=tuple(_frame(frame, places) for frame in failure.frames),
        chain=tuple(_renamed(link, places) for link in failure.chain),
        members=tuple(_renamed(link, places) for link in failure.members),
    )


def _type(name: str) -> str:
    return TYPES.get(name) or (f"{NAME}.{name}" if _is_ours(name.rpartition(".")[0]) else name)


def _frame(frame: Frame, places: tuple[str, ...]) -> Frame:
    inside = (
        any(frame.file.startswith(f"{place}/{room}/") for place in places for room in _ROOMS)
        and frame.module.partition(".")[0] in _ROOMS
    )
    return dataclasses.replace(frame, module=f"{NAME}.{frame.module}") if inside else frame


def _is_ours(module: str) -> bool:
    """Whether the farm has a module of this name, or had one below a package that it has."""
    if module.partition(".")[0] not in _ROOMS or "." not in module:
        return False
    if module.startswith("harness.children."):
        return True
    path = pathlib.Path(ROOT, *current_name(f"{NAME}.{module}").split("."))
    return path.is_dir() or path.with_name(f"{path.name}.py").exists()
