"""The parts of a job's artifact that the modes `merge` and `publish` rely on."""

from __future__ import annotations

import os
import pathlib
import shutil
from typing import Final

from fuzzfarm.harness.crashes import folder as crash_folder
from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.masked_events import masked_log
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.targets.discovery import descriptions
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage.crash_entry import entries
from fuzzfarm.triage.export.attached import attached_test
from fuzzfarm.triage.importing.names import ARTIFACT_NAME
from fuzzfarm.triage.minimize.stored import ORIGINAL, UNFINISHED

ARTIFACT: Final = "fuzzfarm-"
"""Prefix of the names of the artifacts that the jobs upload."""
NAME: Final = ARTIFACT_NAME
"""The file with the name of the job."""
RUN_HOME: Final = "reports/home"
"""The folder with the whole event log of the job's run, and with the crashes of a gate."""
DESCRIPTIONS: Final = "reports/descriptions"
"""The folder that describes the project's targets."""
FUZZED: Final = "reports/fuzzed.txt"
"""The file that exists if the job has fuzzed, rather than checked a change or failed to start."""


def write_name(inputs: ActionInputs) -> None:
    """Record the job's name in its artifact."""
    inputs.shown.mkdir(parents=True, exist_ok=True)
    (inputs.folder / NAME).write_text(inputs.name, encoding="utf-8")


def arrived(inputs: ActionInputs) -> dict[str, pathlib.Path]:
    """Return the folder of each downloaded artifact, by the name of its job."""
    # download-artifact makes a folder for each artifact only if more than one matches.
    if (single := inputs.arrived / NAME).is_file():
        return {single.read_text(encoding="utf-8"): inputs.arrived}
    folders = sorted(inputs.arrived.glob(f"{ARTIFACT}*"))
    return {_job_of(folder): folder for folder in folders}


def _job_of(artifact: pathlib.Path) -> str:
    """Return the name of an artifact's job, which may have characters that the folder's lacks."""
    if (file := artifact / NAME).is_file():
        return file.read_text(encoding="utf-8")
    return artifact.name.removeprefix(ARTIFACT)


def has_fuzzed(artifact: pathlib.Path) -> bool:
    """Return whether an artifact is that of a job in mode `hunt`."""
    return (artifact / FUZZED).is_file()


def has_results(state: pathlib.Path) -> bool:
    """Return whether a saved state has crashes or event logs. An artifact omits empty folders."""
    return any(state.glob("crashes/crash-*")) or any(state.glob("runs/*"))


def copy_crashes(home: Home, destination: Home) -> None:
    """Replace the crashes in a folder that will be uploaded with those of `home`."""
    shutil.rmtree(destination.crashes, ignore_errors=True)
    shutil.copytree(home.crashes, destination.crashes, ignore=_with_secrets)
    for record in sorted(destination.crashes.rglob("crash.json")):
        if isinstance(crash := crash_folder.read(record.parent), Crash):
            crash_folder.rewrite(record.parent, crash)


def write_events(path: pathlib.Path, events: bytes) -> None:
    """Write an event log that will be uploaded."""
    path.write_bytes(masked_log(events))


def copy_log(log: pathlib.Path, destination: pathlib.Path) -> None:
    """Copy the output of a program to a file that will be uploaded, which may be the same."""
    text = published(log.read_bytes().decode(errors="surrogateescape"), is_raw=True)
    write_atomic(destination, text.encode(errors="surrogateescape"), durable=False)


def _with_secrets(folder: str, names: list[str]) -> list[str]:
    """Return the entries of a folder of crashes that hold a secret and must not be uploaded."""

    def has_secret(path: pathlib.Path) -> bool:
        if path.is_dir():
            crash = crash_folder.read(path)
            return isinstance(crash, Crash) and crash.example.has_secret
        # These files hold inputs from before minimization.
        is_input = path.name in (ORIGINAL, UNFINISHED.name)
        return is_input and published(data := path.read_bytes()) != data

    return [name for name in names if has_secret(pathlib.Path(folder, name))]


def crashes(artifact: pathlib.Path) -> list[Crash]:
    """Return the readable crashes of an artifact."""
    found = map(crash_folder.read, sorted(artifact.glob("kept/crashes/crash-*")))
    return [crash for crash in found if isinstance(crash, Crash)]


def describe_targets(inputs: ActionInputs) -> None:
    """Record all that mode `publish` would otherwise have to import the project's code for."""
    folder = inputs.folder / DESCRIPTIONS
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    registry = discover()
    for found in registry.found.values():
        if not found.built_in:
            corpus = os.path.relpath(rulings.place(found))
            descriptions.write_target(folder, found.name, found.target, corpus)
    # A test contains its input, so only crashes that the artifact holds anyway get one.
    for entry in entries(crashes(inputs.folder), registry):
        crash = entry.crash
        if entry.accepted or crash.doubt or not crash.is_open:
            continue  # it gets no issue, and a test may take a process to write
        source, error = attached_test(crash, registry, Home(inputs.home.absolute()))
        descriptions.write_test(folder, crash.id, source=source, error=error)
    (inputs.folder / FUZZED).write_text(inputs.name, encoding="utf-8")
