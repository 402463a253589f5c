"""Turns the crash of a named function into the plain Python statements of a test."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.jobs import replay_cases, single_task
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.frontends.pyfunction import django_settings
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.support.user_code import portable
from fuzzfarm.targets.toolkit.kinds import Described

_WRITER = "fuzzfarm.harness.workers.analysis.script_writer"
LIMIT_S: Final = deadlines.scaled(120.0)
"""The time limit for importing the function, in wall-clock seconds."""
_SEARCH: Final = """\
import pathlib
import sys

# The code under test is not installed, so it is imported from the project around this file.
folders = (*pathlib.Path(__file__).resolve().parents, pathlib.Path.cwd())
root = next((it for it in folders if (it / {marker!r}).exists()), folders[-1])
sys.path[:0] = [str(root / name) for name in {names!r}]"""

_DJANGO: Final = """\
import os

import django

os.environ.setdefault("DJANGO_SETTINGS_MODULE", {!r})
django.setup()"""

_DJANGO_SCRIPT: Final = """\
import contextlib
import runpy
from unittest import mock

import django.conf

if not django.conf.settings.configured:
    # The project's script chooses the settings, and is stopped before it runs any test.
    with mock.patch("django.setup", side_effect=SystemExit), mock.patch("sys.argv", {command!r}):
        with contextlib.suppress(SystemExit):
            runpy.run_path(str(root / sys.argv[0]), run_name="__main__")
django.setup()"""


class CallSource(NamedTuple):
    """The source code of a call, a round trip or a comparison."""

    top: tuple[str, ...]
    """The imports and definitions that `body` needs."""
    body: str


def call_of(crash: Crash, registry: Registry, home: Home) -> CallSource:
    """Return the source code for a crash. Raise FarmError if its function cannot be loaded."""
    problem = f"{crash.id} cannot be exported as a test"
    job = replay_cases.job_of(replay_cases.of_crash(crash, registry), registry, home)
    with temporary_folder("fuzzfarm-export-") as scratch:
        (scratch / "call").write_bytes(crash.data)
        failure = crash.example.failure
        (scratch / "error").write_text(json.dumps([failure.type, failure.message]), "ascii")
        script = single_task.run(
            job, [_WRITER], [scratch / "call", scratch / "error"], scratch, LIMIT_S
        )
    if script is None:
        raise FarmError(f"{problem}, because loading its function hangs or crashes: fix that first")
    subject = job.selected.subject
    top = (
        *set_up_code(subject.described, FunctionSettings.of_subject(subject)),
        "\n".join(script["imports"]),
        script["helpers"],
    )
    return CallSource(tuple(filter(None, top)), "\n".join(script["body"]))


def set_up_code(described: Described | None, settings: FunctionSettings) -> list[str]:
    """Return the blocks of statements that precede the import of the code under test."""
    django = settings.django
    if described is None or not django:
        return [search_path(described)]
    # Test settings are rarely installed with the package.
    folder = django_settings.import_folder(pathlib.Path(settings.project), django)
    folders = tuple(dict.fromkeys([*described.folders, str(folder)]))
    search = search_path(dataclasses.replace(described, folders=folders))
    if django_settings.is_script(django):
        return [search, _DJANGO_SCRIPT.format(command=django_settings.command_of(django))]
    return [search, _DJANGO.format(django)]


def search_path(described: Described | None) -> str:
    """Return the statements that make code importable which is not installed."""
    if described is None or not described.folders:
        return ""
    marker = FunctionSettings.of(described.settings).file or next(
        iter(described.files), described.folders[0]
    )
    names = [portable(pathlib.Path(folder)) for folder in described.folders]
    return _SEARCH.format(marker=portable(pathlib.Path(marker)), names=names)
