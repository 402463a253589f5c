"""Turns the names that users give to their own code, such as a path, into selections.

A path is recognized by its content. Text that is already a selection keeps its meaning.
"""

from __future__ import annotations

import pathlib
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.discovery.hypothesis_files import has_tests
from fuzzfarm.targets.discovery.patterns import is_path
from fuzzfarm.targets.discovery.registry import BUILT_IN, discover
from fuzzfarm.targets.toolkit.references import load

Options = Mapping[str, Sequence[str]]
"""The options of a run that apply to the user's own code, by their names without dashes."""
Recognizer = Callable[[str, Options], Sequence[str]]
"""A function that returns the selections for a text, or none if the text is not of its kind."""

RECOGNIZERS: Final = (
    f"{BUILT_IN}.pyfunction.naming:recognize",
    f"{BUILT_IN}.pyharness.naming:recognize",
)


def selections_of(text: str, options: Options | None = None) -> tuple[str, ...]:
    """Return the selections that a command-line argument stands for."""
    if "://" in text or names_target(text):
        return (text,)
    found = recognized(text, options)
    if not found and (is_path(text) or pathlib.Path(text).is_dir()):
        return (suite_of(text),)
    if found and pathlib.Path(text).is_dir() and has_tests(pathlib.Path(text)):
        return (*found, suite_of(text))
    return found or (text,)


def recognized(text: str, options: Options | None = None) -> tuple[str, ...]:
    """Return the selections for a harness, a folder of harnesses or a function, or else none."""
    found: list[str] = []
    for reference in RECOGNIZERS:
        recognize: Recognizer = load(reference)
        found += recognize(text, options or {})
    return tuple(found)


def suite_of(text: str) -> str:
    """Return the selection for the Hypothesis tests that pytest collects from these arguments."""
    return f"pytest:tests@suite://{text}"


def names_target(text: str) -> bool:
    """Return whether the text begins with the name of a target, even of a broken one."""
    name = text.partition("@")[0].partition(":")[0].casefold()
    if "/" in name or "." in name:
        return False
    if not name or any(wildcard in name for wildcard in "*?["):
        return True
    registry = discover(names={name})
    return name in registry.found or any(name == broken.name for broken in registry.broken)
