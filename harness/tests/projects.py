"""Small projects with one target, in folders of their own, and commands that run in them."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import subprocess
import textwrap
from collections.abc import Mapping, Sequence
from typing import Any

import pytest

from fuzzfarm.harness.sandbox import landlock
from fuzzfarm.harness.tests.farm import ROOT, bytecode_settings, finish, launch
from fuzzfarm.harness.tests.lean import FEW_PLUGINS

needs_landlock = pytest.mark.skipif(
    landlock.abi() < 3, reason="this kernel lacks Landlock, which no package can install"
)
MODES = [pytest.param("on", marks=needs_landlock), "python"]
STRICT = "permissions=Permissions(),"
SEED = b"the seed"

_TARGET = '''"""A target."""
from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target
from fuzzfarm.targets.toolkit.permissions import Permissions

TARGET = Target(
    subjects={{"own": Subject("mine.code:adapter", "own code", instrument=("mine.code",))}},
    checks={{name: Fuzz(f"mine.code:check_{{name}}", "a check") for name in {names}}},
    {declared}
)
'''
_IMPORTS = """
import contextlib, ctypes, os, pathlib, shutil, socket, sqlite3, subprocess, sys, tempfile
PROJECT = pathlib.Path(__file__).parents[1]
LIBC = ctypes.CDLL(None)
"""


@dataclasses.dataclass(frozen=True)
class Project:
    """A project folder, with its own home directory and temporary folder next to it."""

    folder: pathlib.Path

    @property
    def temporary(self) -> pathlib.Path:
        return self.folder.with_name("tmp")

    def command(
        self, *words: str, room: str = "harness", before: Sequence[str] = (), **variables: str
    ) -> subprocess.CompletedProcess[str]:
        """Run `fuzz` or `triage` in the project; `before` is a command that starts it."""
        environment = {
            "PATH": os.environ["PATH"],
            "COLUMNS": "2000",  # so that no sentence of a summary is wrapped
            "PYTHONPATH": str(ROOT),
            "HOME": str(self.folder.with_name("user")),
            "TMPDIR": str(self.temporary),
            **FEW_PLUGINS,
            **bytecode_settings(),
            **variables,
        }
        done = finish(launch(room, words, self.folder, environment, before), 0.0)
        return subprocess.CompletedProcess(words, done.code, done.stdout, done.stderr)

    def run(self, *words: str, executions: int = 4, **terms: Any) -> Run:
        """Run `fuzz run` with these further words, and read its events."""
        counts = ("--executions", str(executions), "--seed", "1")
        done = self.command("run", *words, *counts, "--json", **terms)
        assert done.stdout, done.stderr
        return Run(done.returncode, [json.loads(line) for line in done.stdout.splitlines()])

    def allow(self, settings: str) -> None:
        with (self.folder / "pyproject.toml").open("a") as file:
            file.write(f"[tool.fuzzfarm.sandbox]\n{settings}\n")


@dataclasses.dataclass(frozen=True)
class Run:
    code: int
    events: list[dict[str, Any]]

    def of(self, kind: str, check: str | None = None) -> list[dict[str, Any]]:
        """Return the events of one kind, of all checks or of one."""
        events = [event for event in self.events if event["event"] == kind]
        return [it for it in events if check is None or it["job"].startswith(f"mine:{check}@")]


def write_project(
    parent: pathlib.Path, checks: Mapping[str, str], declared: str = STRICT, adapter: str = "pass"
) -> Project:
    """Write a project with the target `mine`. Each check runs its body for the seed only."""
    project = Project(parent / "project")
    for folder in (project.folder / "mine/corpus/seeds", project.temporary, parent / "user"):
        folder.mkdir(parents=True)
    code = f"{_IMPORTS}\ndef adapter():\n{_indented(adapter)}\n"
    for name, body in checks.items():
        code += f"\ndef check_{name}(data, subject):\n"
        code += f"    if not data.startswith({SEED[:3]!r}): return\n{_indented(body)}\n"
    (project.folder / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["mine"]\n')
    (project.folder / "mine/__init__.py").write_text(
        _TARGET.format(names=list(checks), declared=declared)
    )
    (project.folder / "mine/code.py").write_text(code)
    (project.folder / "mine/corpus/seeds/seed").write_bytes(SEED)
    return project


def write_target(
    parent: pathlib.Path, checks: str, code: str, instrument: str = "mine.code"
) -> Project:
    """Write a project whose target `mine` has these checks, given as the source of a dictionary."""
    project = write_project(parent, {})
    (project.folder / "mine/__init__.py").write_text(
        "from fuzzfarm.targets.toolkit.kinds import *\n"
        f"SUBJECT = Subject('mine.code:adapter', 'own code', instrument=({instrument!r},))\n"
        f"TARGET = Target(subjects={{'own': SUBJECT}}, checks={checks})\n"
    )
    (project.folder / "mine/code.py").write_text(f"def adapter(): pass\n{textwrap.dedent(code)}")
    return project


def snapshot(folder: pathlib.Path) -> dict[str, tuple[int, int, bytes]]:
    """Return the mode, number of links and content of everything below a folder."""
    return {
        str(path.relative_to(folder)): (
            path.lstat().st_mode,
            path.lstat().st_nlink if path.is_file() else 0,
            path.read_bytes() if path.is_file() else b"",
        )
        for path in folder.rglob("*")
        if not {".fuzz", "__pycache__"} & set(path.parts)
    }


def _indented(body: str) -> str:
    return textwrap.indent(textwrap.dedent(body).strip("\n"), "    ")
