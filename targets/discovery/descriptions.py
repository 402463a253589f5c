"""Describes a project's targets in files, for commands that must not run the project's code.

Importing a target runs that code. A CI job that may write to the repository therefore reads what
the fuzzing jobs have recorded. Such targets suffice for filing and exporting, and cannot be run.
"""

from __future__ import annotations

import json
import pathlib
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

MODULE: Final = "<described>"
"""The module name of a described target. No such module can be imported."""


def write_target(root: pathlib.Path, name: str, target: Target, corpus: str) -> None:
    """Describe a target. `corpus` is the folder of its triage decisions, as a relative path."""
    checks = {
        key: {"summary": check.summary, "sensitive": bool(getattr(check, "sensitive", False))}
        for key, check in target.checks.items()
    }
    subjects = {
        key: {"summary": subject.summary, "package": subject.package}
        for key, subject in target.subjects.items()
    }
    record = {"corpus": corpus, "on_purpose": target.on_purpose, "checks": checks}
    _write(root / "targets" / f"{name}.json", record | {"subjects": subjects})


def targets(root: pathlib.Path) -> Iterator[tuple[str, Target, pathlib.Path]]:
    """Yield the name, the declaration and the corpus folder of each described target.

    A damaged description is skipped, so that the target's crashes are treated as sensitive.
    """
    for file in sorted(root.glob("targets/*.json")):
        try:
            record = json.loads(file.read_bytes())
            yield file.stem, _target(record), pathlib.Path(record["corpus"]).absolute()
        except (OSError, ValueError, KeyError, TypeError, AttributeError):
            continue


def _target(record: Any) -> Target:
    reference = f"{MODULE}:absent"
    subjects = {
        name: Subject(reference, str(one["summary"]), one["package"])
        for name, one in record["subjects"].items()
    }
    checks = {
        name: Fuzz(reference, str(one["summary"]), sensitive=one["sensitive"] is not False)
        for name, one in record["checks"].items()
    }
    return Target(subjects, checks, on_purpose=bool(record["on_purpose"]))


def write_test(root: pathlib.Path, crash: str, source: str = "", error: str = "") -> None:
    """Record the exported test of a crash, or the reason why it has none."""
    _write(root / "tests" / f"{crash}.json", {"source": source, "error": error})


def recorded_test(root: pathlib.Path, crash: str) -> str:
    """Return the exported test of a crash. Raise FarmError if none was recorded."""
    try:
        record = json.loads((root / "tests" / f"{crash}.json").read_bytes())
        source, error = str(record["source"]), str(record["error"])
    except (OSError, ValueError, KeyError, TypeError):
        source, error = "", f"the job that found {crash} recorded no test for it"
    if not source:
        raise FarmError(error)
    return source


def _write(file: pathlib.Path, record: object) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(json.dumps(record), encoding="utf-8")
