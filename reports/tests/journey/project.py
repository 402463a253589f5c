"""A row's project in Git, in which commands run as a user types them."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator

from fuzzfarm.harness.tests import command_server, farm, portable, programs
from fuzzfarm.harness.tests.farm import Done, git
from fuzzfarm.harness.tests.lean import FEW_PLUGINS
from fuzzfarm.reports.tests.journey.advice import advice_in, internal_names, parse
from fuzzfarm.reports.tests.journey.rows import Row
from fuzzfarm.reports.tests.journey.servers import running
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, repository, require

IGNORED = ".fuzz\n.hypothesis\n.pytest_cache\n__pycache__\nbuild\ntarget\nfuzz/Cargo.lock\n"
IGNORED += "/Cargo.lock\nlocal.json\ndev.db\n"
_READS_ONLY = re.compile(r"(?:fuzz (?:replay|list)|triage (?:show|list))\b")
_FOR_PROGRAMS = re.compile(r"--json|--format json|--verbose")
_TOOLS = ("HOME", "CARGO_HOME", "RUSTUP_HOME", "GOCACHE", "GOROOT", "SSL_CERT_FILE")
_NEEDS_SHELL = re.compile(r"[|&;<>$`*?~\n#\\()[]")


def _start(command, folder, variables, *, may_fork):
    """Start a command line. A plain command of fuzzfarm needs no shell, and can be a fork."""
    is_plain = command.split()[0] in command_server.PROGRAMS and not _NEEDS_SHELL.search(command)
    if may_fork and is_plain and command_server.can_fork(variables):
        return command_server.Forked(shlex.split(command), folder, variables)
    return subprocess.Popen(
        ["sh", "-c", command],
        cwd=folder,
        env=variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        process_group=0,
    )


@dataclasses.dataclass
class Project:
    """A checkout whose last commit but one has introduced the row's bug."""

    row: Row
    folder: pathlib.Path
    good: str = ""
    bad: str = ""
    followed: dict[str, Done] = dataclasses.field(default_factory=dict)
    """The result of each suggested command, by its text without IDs and budgets."""
    runs_advice: bool = True
    """Whether suggested commands are run. Otherwise they are only parsed."""

    @classmethod
    def create(cls, row: Row, parent: pathlib.Path, *, runs_advice: bool = True) -> Project:
        folder = repository(parent / "pairs", {**row.files, ".gitignore": IGNORED})
        project = cls(row, folder, runs_advice=runs_advice)
        if row.glue:
            programs.add_glue(farm.Farm(parent / "home", folder), row.glue)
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
        file = self.folder / row.source
        before_s = file.stat().st_mtime
        file.write_text(new)
        if file.suffix == ".py":  # plain pytest keeps its bytecode for the same size and second
            os.utime(file, (time.time(), max(time.time(), before_s + 1)))

    @property
    def line(self) -> int:
        """Return the line number of the bug."""
        return self.row.files[self.row.source].partition(self.row.correct)[0].count("\n") + 1

    def shell(self, command: str, *, may_fork: bool = True, **variables: str) -> Done:
        """Run a command line in the project. Its output must have no internal names."""
        path = f"{pathlib.Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        inherited = {name: os.environ[name] for name in _TOOLS if name in os.environ}
        scratch = self.folder.parent
        if self.row.is_portable:
            variables |= portable.variables(scratch)
        variables = {
            "PATH": path,
            **inherited,
            **FEW_PLUGINS,
            **farm.bytecode_settings(),
            **variables,
        }
        process = _start(command, self.folder, variables, may_fork=may_fork)
        done = farm.finish(process, time.monotonic())
        print(f"$ {command}\n{done.stderr}{done.stdout[:5000]}[exit code {done.code}]")
        assert portable.linux_calls(scratch) == []
        for output in (done.stdout, done.stderr):
            self.check_names(command, output)
        return done

    def type(self, command: str, *codes: int, **variables: str) -> Done:
        """Run a command that must end with one of the codes, and all that it recommends."""
        done = self.shell(command, **variables)
        assert done.code in (codes or (0,))
        self.follow(command, done.stdout, done.stderr, **variables)
        return done

    def check_names(self, command: str, output: str) -> None:
        if not _FOR_PROGRAMS.search(command):
            assert internal_names(output) == [], command

    def follow(self, command: str, *outputs: str, **variables: str) -> None:
        """Run all that a command's outputs suggest, and all that those suggest in turn, once."""
        if command == "fuzz list --verbose":
            return  # it describes each kind of target with an example from an imaginary project
        if command.startswith("triage export") and "pytest" in command:
            outputs = outputs[1:]  # the test's source is no advice
        for advice in map(advice_in, outputs):
            for suggested in advice.commands:
                self._try(suggested, variables)
            for option, replaced in advice.options:
                if option not in command:
                    self._try(f"{command.replace(replaced, '')} {option}", variables)

    def _try(self, command: str, variables: dict[str, str]) -> None:
        """Run a suggested command, which must not be rejected, and undo its effects."""
        command = command.replace("SELECTION", shlex.quote(self.row.selection))
        if "CRASH-ID" in command:
            command = command.replace("CRASH-ID", self.crash)
        key = " ".join(re.sub(r"-?[0-9a-f]{12,}|--(executions|seed|jobs) \d+", "", command).split())
        if key in self.followed:
            return
        if not self.runs_advice and not command.startswith("curl "):
            parse(command)
            return
        if command.startswith("curl "):
            self.followed[key] = self._request(command, variables)
            return
        if re.match(r"fuzz (run|gate)\b", command) and "--executions" not in command:
            command += f" --executions {min(self.row.executions, 50)} --jobs 1"
        with contextlib.nullcontext() if _READS_ONLY.match(command) else self._restored():
            done = self.followed[key] = self.shell(command, **variables)
            codes = (0, 1, 3) if "/blocked/" in command else (0, 1)  # it may be blocked again
            assert done.code in codes, f"{command} was suggested"
            self.follow(command, done.stdout, done.stderr, **variables)

    def _request(self, command: str, variables: dict[str, str]) -> Done:
        """Send a suggested request to the row's server, in which it must trigger the bug."""
        require("curl")
        with self._restored(), running(self.row.server, self.folder, variables) as server:
            done = self.shell(f"{command} --connect-to ::127.0.0.1:{server.port} --max-time 60")
        assert self.row.title in server.log, f"{command} was suggested"
        return done

    @contextlib.contextmanager
    def _restored(self) -> Iterator[None]:
        """Restore the project after the block. A copy elsewhere would have to be built again."""
        saved = self.folder.with_name(f"saved-{len(self.followed)}")
        shutil.copytree(self.folder, saved, symlinks=True)
        try:
            yield
        finally:
            shutil.rmtree(self.folder)
            saved.rename(self.folder)

    def json(self, command: str, *codes: int):
        return json.loads(self.type(command, *codes).stdout)

    @property
    def first_command(self) -> str:
        """Return the run that finds the bug. It names no selection unless the row requires one."""
        named = shlex.quote(self.row.selection) if "bare_run" in self.row.exceptions else ""
        return f"fuzz run {named} {self.budget}"

    @functools.cached_property
    def first_run(self) -> Done:
        return self.shell(self.first_command, may_fork=False)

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
