"""Finds the tests that a change has edited, and keeps the differences that were accepted."""

from __future__ import annotations

import hashlib
import json
import pathlib
from typing import Any, Final

from fuzzfarm.harness.changes.hunks import change_of
from fuzzfarm.harness.events.events import DifferenceFound
from fuzzfarm.harness.home import write_atomic
from fuzzfarm.harness.revisions.versions import Pair
from fuzzfarm.targets.frontends.pyfunction.seeds import files
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import project_root

FILE: Final = ".fuzzfarm/accepted-differences.json"
FORMAT: Final = 1
_FIELDS: Final = ("difference", "direction", "message", "title", "location", "hunks")


def edited_tests(pair: Pair) -> list[str]:
    """Return the tests whose code, tables or data files have changed, in the form for `Suite`."""
    changes = pair.base.changes
    if changes is None:
        return ["*"]  # a release has no tests to compare with
    found = files.of_packages(pair.locations)
    of_tests = {it.resolve() for it in (*found.tests, *found.data)}
    edited = {file: changes.before(file) for file in changes.files if file in of_tests}
    near = change_of(edited, (it.resolve() for it in found.tests)).focus.near
    return sorted(f"{file}::{scope}" for file, scope, _ in near)


def accepted() -> list[dict[str, Any]]:
    """Return the project's accepted differences. Raise FarmError if their file is damaged."""
    path = project_root() / FILE
    try:
        record = json.loads(path.read_text(encoding="utf-8-sig"))
        if record["format"] != FORMAT:
            raise FarmError(f"{path} was written by a later version: upgrade fuzzfarm")
        return [{name: it[name] for name in _FIELDS} for it in record["accepted"]]
    except FileNotFoundError:
        return []
    except (OSError, ValueError, LookupError, TypeError) as error:
        raise FarmError(f"{path} cannot be read ({error!r}): repair it, or delete it") from None


def id_of(kind: tuple[str, str], cause: str) -> str:
    """Return the ID of the difference with this direction and message, and this cause."""
    return f"diff-{hashlib.sha256(ascii((kind, cause)).encode()).hexdigest()[:8]}"


def is_accepted(known: list[dict[str, Any]], kind: tuple[str, str], cause: str) -> bool:
    """Return whether a difference with this direction and message, and this hunk, was accepted."""
    return any((it["direction"], it["message"]) == kind and cause in it["hunks"] for it in known)


def accept(found: DifferenceFound) -> pathlib.Path:
    """Add a difference to the project's file, and return the path of that file."""
    others = [it for it in accepted() if it["difference"] != found.difference]
    record = {"format": FORMAT, "accepted": [*others, {it: getattr(found, it) for it in _FIELDS}]}
    path = project_root() / FILE
    path.parent.mkdir(exist_ok=True)
    write_atomic(path, f"{json.dumps(record, indent=2)}\n".encode())
    return path
