"""Finds the tests that a change has edited, and keeps the differences that were accepted."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import os
import pathlib
import signal
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.harness.changes.hunks import change_of
from fuzzfarm.harness.engines.programs.differences.comparisons import Side
from fuzzfarm.harness.engines.programs.processes import tests_on_base
from fuzzfarm.harness.events.events import DifferenceFound
from fuzzfarm.harness.jobs import confinement
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.recordings import GRACE_S
from fuzzfarm.harness.revisions.versions import Pair, start
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.targets.frontends.pyfunction.oracles.other_version import Ended
from fuzzfarm.targets.frontends.pyfunction.programs.recording import sources
from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.harvest import files
from fuzzfarm.targets.toolkit.program.outcomes import UNNAMED, InputError

FILE: Final = ".fuzzfarm/accepted-differences.json"
FORMAT: Final = 1
_FIELDS: Final = ("difference", "direction", "message", "title", "location", "hunks")


def edited_tests(pair: Pair) -> list[str]:
    """Return the tests whose code, tables or data files have changed, in the form of `Wishes`."""
    changes = pair.base.changes
    if changes is None:
        return ["*"]  # a release has no tests to compare with
    found = files.of_packages(pair.locations)
    of_tests = {file.resolve() for file in (*found.tests, *found.data)}
    edited = {file: changes.before(file) for file in changes.files if file in of_tests}
    near = change_of(edited, (file.resolve() for file in found.tests)).focus.near
    return sorted(f"{file}::{scope}" for file, scope, _ in near)


def passing_on_base(job: Job, base: Side, edited: Sequence[str]) -> set[str]:
    """Return the keys of the edited tests that pass on the base too, and so expect no change."""
    found = sources.of(job.selected.subject, job.subject_version)
    if found is None:
        return set()
    task = found[1]
    folder = pathlib.Path(job.comparison)
    spec = read(pathlib.Path(base.spec))
    spec_file = folder / "tests-spec.json"
    dataclasses.replace(spec, sandbox=confinement.isolated(spec.sandbox)).write(spec_file)
    # The tests read their data files from the working tree.
    side = base._replace(spec=str(spec_file), start="", last=[*base.last, task["root"]])
    version = start(side, folder / "log.txt", program=tests_on_base.__name__)
    try:
        version.answer()
        version.ask((task, [*edited]), task["seconds"] + GRACE_S)
        answer = version.answer()
    except FarmError:  # tests that cannot run do not pass
        return set()
    finally:
        with contextlib.suppress(OSError):  # this also ends the servers that tests have left
            os.killpg(version.pid, signal.SIGKILL)
        version.close()
        confinement.remove_folders(version.pid)
    return set() if isinstance(answer, Ended) else set(answer)


def accepted() -> list[dict[str, Any]]:
    """Return the project's accepted differences. Raise FarmError if their file is damaged."""
    path = project_root() / FILE
    try:
        record = bounded_files.json_data(bounded_files.text(path, bounded_files.DATA_BYTES))
        if record["format"] != FORMAT:
            raise FarmError(f"{path} was written by a later version: upgrade fuzzfarm")
        return [{name: entry[name] for name in _FIELDS} for entry in record["accepted"]]
    except FileNotFoundError:
        return []
    except (OSError, ValueError, LookupError, TypeError) as error:
        raise FarmError(f"{path} cannot be read ({error!r}): repair it, or delete it") from None


def id_of(kind: tuple[str, str], cause: str) -> str:
    """Return the ID of the difference with this direction and message, and this cause."""
    return f"diff-{hashlib.sha256(ascii((kind, cause)).encode()).hexdigest()[:8]}"


def is_accepted(known: list[dict[str, Any]], kind: tuple[str, str], cause: str) -> bool:
    """Return whether a difference with this direction and message, and this hunk, was accepted."""
    direction, message = kind
    # Release 0.3.0 named each rejection of a program after that class.
    kinds = (kind, (direction, message.replace(UNNAMED, InputError.__name__, 1)))
    return any(
        (entry["direction"], entry["message"]) in kinds and cause in entry["hunks"]
        for entry in known
    )


def accept(found: DifferenceFound) -> pathlib.Path:
    """Add a difference to the project's file, and return the path of that file."""
    others = [entry for entry in accepted() if entry["difference"] != found.difference]
    record = {
        "format": FORMAT,
        "accepted": [*others, {name: getattr(found, name) for name in _FIELDS}],
    }
    path = project_root() / FILE
    path.parent.mkdir(exist_ok=True)
    write_atomic(path, f"{json.dumps(record, indent=2)}\n".encode())
    return path
