"""A row's project in Git, in which commands run as a user types them."""

from __future__ import annotations

import dataclasses
import functools
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import time

from fuzzfarm.harness.tests import farm, portable
from fuzzfarm.harness.tests.farm import Done, git
from fuzzfarm.harness.tests.lean import FEW_PLUGINS
from fuzzfarm.reports.tests.journey.rows import Row
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, repository

IGNORED = ".fuzz\n.hypothesis\n.pytest_cache\n__pycache__\nbuild\ntarget\nfuzz/Cargo.lock\n"
IGNORED += "local.json\ndev.db\n"
_PROGRAM = r"(?:fuzz|triage|reports) [a-z]+"
_RECOMMENDED = re.compile(
    rf"`({_PROGRAM}[^`\n\\]*)\\?`|'({_PROGRAM}[^'\n]*)'"
    rf"|(?:^|  |: )({_PROGRAM} crash-[^\n`|<]*|(?<=^next: ){_PROGRAM}.*)",
    re.MULTILINE,
)
_TOOLS = ("HOME", "CARGO_HOME", "RUSTUP_HOME", "GOCACHE", "GOROOT", "SSL_CERT_FILE")


@dataclasses.dataclass
class Project:
    """A checkout whose last commit but one has introduced the row's bug."""

    row: Row
    folder: pathlib.Path
    good: str = ""
    bad: str = ""
    followed: set[str] = dataclasses.field(default_factory=set)
    """The recommended commands that have been run."""

    @classmethod
    def create(cls, row: Row, parent: pathlib.Path) -> Project:
        folder = repository(parent / "pairs", {**row.files, ".gitignore": IGNORED})
        project = cls(row, folder)
        commit(folder, "Begin")
        project.good = commit(folder, "Release")
        project.set_bug(True)
        project.bad = commit(folder, "Take the last field")
        (folder / "README.md").write_text("Pairs of keys and values.\n")
        commit(folder, "Describe the project")
        return project

    def clone(self, name: str) -> Project:
        """Return a new checkout with the current files and no state directory, as in CI."""
        commit(self.folder, "Save")
        git(self.folder.parent, "clone", "--quiet", str(self.folder), f"{name}/pairs")
        folder = self.folder.parent / name / "pairs"
        return dataclasses.replace(self, folder=folder, followed=self.followed)

    def set_bug(self, is_present: bool) -> None:
        row = self.row
        text = row.files[row.source]
        assert text.count(row.correct) == 1
        new = text.replace(row.correct, row.bug) if is_present else text
        (self.folder / row.source).write_text(new)

    @property
    def line(self) -> int:
        """Return the line number of the bug."""
        return self.row.files[self.row.source].partition(self.row.correct)[0].count("\n") + 1

    def shell(self, command: str, **variables: str) -> Done:
        """Run a command line in the project."""
        path = f"{pathlib.Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        inherited = {name: os.environ[name] for name in _TOOLS if name in os.environ}
        scratch = self.folder.parent
        if self.row.is_portable:
            variables |= portable.variables(scratch)
        process = subprocess.Popen(
            ["sh", "-c", command],
            cwd=self.folder,
            env={"PATH": path, **inherited, **FEW_PLUGINS, **farm.bytecode_settings(), **variables},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            process_group=0,
        )
        done = farm.finish(process, time.monotonic())
        print(f"$ {command}\n{done.stderr}{done.stdout[:5000]}[exit code {done.code}]")
        assert portable.linux_calls(scratch) == []
        return done

    def type(self, command: str, *codes: int, **variables: str) -> Done:
        """Run a command that must end with one of the codes, and all that it recommends."""
        done = self.shell(command, **variables)
        assert done.code in (codes or (0,))
        self.follow(done.stdout + done.stderr)
        return done

    def follow(self, output: str) -> None:
        """Run each command that an output recommends, once. None of them may be rejected."""
        for match in _RECOMMENDED.finditer(output):
            command = (match[1] or match[2] or match[3]).strip()
            if command.split()[:2] == ["fuzz", "run"]:  # it must not add a run to this project
                command += f" --executions {min(self.row.executions, 50)} --home ../recommended"
            if command not in self.followed:
                self.followed.add(command)
                assert self.shell(command).code in (0, 1), f"{command} was recommended"

    def json(self, command: str, *codes: int):
        done = self.shell(command)
        assert done.code in (codes or (0,))
        return json.loads(done.stdout)

    @functools.cached_property
    def first_run(self) -> Done:
        """Return the run that finds the bug. It names no selection unless the row requires one."""
        named = shlex.quote(self.row.selection) if "bare_run" in self.row.exceptions else ""
        return self.shell(f"fuzz run {named} {self.budget}")

    @property
    def budget(self) -> str:
        return f"--executions {self.row.executions} --seed 1 --jobs 1"

    @functools.cached_property
    def crash(self) -> str:
        """Return the ID of the only crash."""
        assert self.first_run.code == 1
        (folder,) = (self.folder / ".fuzz" / "crashes").glob("crash-*")
        return folder.name

    @property
    def stored(self):
        return json.loads((self.folder / ".fuzz/crashes" / self.crash / "crash.json").read_text())

    @property
    def data(self) -> bytes:
        return (self.folder / ".fuzz/crashes" / self.crash / "input").read_bytes()
