"""Finds the tests and documents of a subject's package, without importing it."""

from __future__ import annotations

import hashlib
import pathlib
import re
import sys
from typing import Any

from fuzzfarm.targets.frontends.pyfunction import seeds
from fuzzfarm.targets.frontends.pyfunction.programs.recording import selection, stored
from fuzzfarm.targets.frontends.pyfunction.seeds import files
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.inventory.roles import suggests_tests
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.kinds import Subject


def of(subject: Subject, version: str | None) -> tuple[str, dict[str, Any]] | None:
    """Return a digest of all that a recording depends on, and the task of the recorder.

    Return None if nothing is to be recorded.
    """
    settings = FunctionSettings.of_subject(subject)
    top = settings.module.partition(".")[0]
    if top in sys.stdlib_module_names or not settings.record_seconds or not subject.described:
        return None
    location = files.locate(top, subject.described.folders)
    if location is None:
        found, root = files.of_packages([]), ""
    else:
        found = files.of_packages([location])
        root = str(files.checkout_of(location) or location.parent)
    with_examples = [file for file in found.code if ">>>" in files.text_in(file)]
    paths = [*map(str, (*found.tests, *found.data, *found.documents, *with_examples))]
    paths += map(str, sorted(pathlib.Path(__file__).parent.glob("*.py")))
    state = seeds.state_of(paths), [*selection.options(pathlib.Path(root))]
    key = (stored.FORMAT, settings.own, version, settings.record_seconds, state)
    task = {
        "seconds": settings.record_seconds,
        "tests": [*map(str, found.tests)],
        "documents": [*map(str, found.documents)],
        "root": root,
    }
    return hashlib.sha256(ascii(key).encode()).hexdigest()[:16], task


def in_project(package: str) -> dict[str, Any]:
    """Return the part of a task that runs this project's tests of a third-party package, if any."""
    root = project_root()
    imports = re.compile(rf"(?m)^\s*(from|import) {re.escape(package)}\b")
    tests = [
        str(file)
        for file in files.listed(root, [])
        if file.suffix == ".py"
        and suggests_tests(file.relative_to(root))
        and imports.search(files.text_in(file))
    ]
    if not tests:
        return {}
    return {"tests": tests, "root": str(root)}
