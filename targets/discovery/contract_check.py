"""The public way to check a target's contract from a project's own tests."""

from __future__ import annotations

import os
import pathlib

from fuzzfarm.targets.discovery import contract, registry, selection


def check_contract(name: str, project: str | os.PathLike[str] = ".") -> None:
    """Raise AssertionError, with one line for each problem, if a target breaks its contract.

    The contract is that every reference of the target loads and that its seeds pass its checks.
    `project` is any file or folder in the target's project, such as the test's `__file__`.
    Raise FarmError if the target does not exist or cannot be imported.
    """
    known = registry.discover(pathlib.Path(project), [name])
    # For an unknown or broken target, `select` raises the same error as the command line.
    found = known.found.get(name) or selection.select([name], known)[0].found
    if problems := contract.problems(found):
        raise AssertionError("\n".join([f"target {name} breaks its contract:", *problems]))
