"""Attributes an error that only a worker can find to its option, or to its key in the settings."""

from __future__ import annotations

import contextlib
import pathlib
from collections.abc import Iterator

from fuzzfarm.targets.discovery.project_functions import TABLE, as_settings, entries_in
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project


@contextlib.contextmanager
def blaming(key: str, value: str, function: str) -> Iterator[None]:
    """Name the source of an option's value in any FarmError. `function` is a qualified name."""
    try:
        yield
    except FarmError as error:
        raise blamed(error, key, value, function) from None


def blamed(error: FarmError, key: str, value: str, function: str) -> FarmError:
    """Return the error with the option, or with the table in the settings that has its value."""
    text = str(error) if str(error).startswith(f"--{key} ") else f"--{key} {value}: {error}"
    project = find_project(pathlib.Path.cwd())
    for entry in entries_in(*project) if project else ():
        values = (it for listed in entry.table().get(key, ()) for it in listed.split(","))
        if _last(entry.name) == _last(function) and _last(value) in map(_last, values):
            text = f"pyproject.toml: {entry.name} in [[{TABLE}]]: {as_settings(text, [key])}"
            break
    return type(error)(text)


def _last(name: str) -> str:
    """Return the part of a name that stays the same when a selection spells it out in full."""
    return name.partition("@")[0].replace(":", ".").rpartition(".")[2].strip()
