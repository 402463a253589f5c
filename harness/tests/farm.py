"""The real `fuzz` command in a subprocess, and a project of small targets to run it on."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import textwrap
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import psutil
from hypothesis import core

from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.tests import command_server
from fuzzfarm.harness.tests.lean import FEW_PLUGINS
from fuzzfarm.targets.support.platform.portable import environment_of

ROOT = pathlib.Path(early_start.ROOT)
COMMAND = _USUAL_COMMAND = "import sys; from fuzzfarm.{0}.cli import main; sys.exit(main())"
"""The program of a command, which some tests replace."""
Command = subprocess.Popen[str] | command_server.Forked
BYTECODE = ("PYTHONPYCACHEPREFIX", "PYTHONDONTWRITEBYTECODE", "PYTHONHASHSEED")
"""The environment variables that determine where bytecode is cached, and the order of sets."""
LIMIT_S = 300.0
"""Wall seconds after which a command of a test counts as hung, however busy the machine is."""
PATIENCE_S = 60.0
"""Wall seconds to wait for an event that never comes if the behaviour is wrong."""


def bytecode_settings() -> dict[str, str]:
    """Return the bytecode cache variables that are set in this process."""
    return {name: os.environ[name] for name in BYTECODE if name in os.environ}


def download_settings() -> dict[str, str]:
    """Return this machine's variables for package indexes, certificates and proxies.

    A command that installs packages needs them, and `Farm` passes on only what it is given.
    """
    return {
        name: value
        for name, value in os.environ.items()
        if name.startswith(("UV_", "SSL_")) or name.lower().endswith("_proxy")
    }


INIT = '''"""Target {name}: an example for tests."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

TARGET = Target(
    subjects={{
        "own": Subject(
            adapter="{adapter}",
            summary="an example",
            instrument=("examples.{name}.subject",),
        ),
    }},
    checks={{
        "read": Fuzz(
            check="{check}",
            summary="any input is read",
            mutate={mutate!r},
            max_size_bytes=64,
            timeout_s=0.2,
            memory_mib=64,
        ),
    }},
)
'''

READ = """
def read(data, subject):
    subject(data)
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Example:
    """A target of one subject and one check; `code` defines `make`, which returns the subject."""

    code: str
    seeds: tuple[bytes, ...] = ()
    read: str = READ
    adapter: str = "examples.{name}.subject:make"
    mutate: str | None = None
    mutator: str = ""


def write_example(package: pathlib.Path, name: str, example: Example) -> None:
    """Write the example as target `name` into the package `examples`."""
    folder = package / name
    (folder / "corpus" / "seeds").mkdir(parents=True)
    init = INIT.format(
        name=name,
        adapter=example.adapter.format(name=name),
        check=f"examples.{name}.check:read",
        mutate=example.mutate and example.mutate.format(name=name),
    )
    (folder / "__init__.py").write_text(init, encoding="utf-8")
    (folder / "subject.py").write_text(textwrap.dedent(example.code), encoding="utf-8")
    (folder / "check.py").write_text(example.read, encoding="utf-8")
    (folder / "mutator.py").write_text(textwrap.dedent(example.mutator), encoding="utf-8")
    for number, seed in enumerate(example.seeds):
        (folder / "corpus" / "seeds" / str(number)).write_bytes(seed)


def write_project(
    folder: pathlib.Path, examples: dict[str, Example], writable: str = ""
) -> pathlib.Path:
    """Write a user's project whose targets are the examples, and return its folder.

    The sandbox lets them change the path `writable`, where they leave traces for a test.
    """
    package = folder / "examples"
    package.mkdir(parents=True)
    (package / "__init__.py").write_text("", encoding="utf-8")
    sandbox = f'sandbox.write = ["{writable}"]\n' if writable else ""
    (folder / "pyproject.toml").write_text(
        f'[tool.fuzzfarm]\ntargets = ["examples"]\n{sandbox}', encoding="utf-8"
    )
    for name, example in examples.items():
        write_example(package, name, example)
    return folder


@dataclasses.dataclass(frozen=True, slots=True)
class Done:
    """The result of a finished command."""

    code: int
    stdout: str
    stderr: str
    wall_s: float

    @property
    def line(self) -> str:
        """Return the only line on stderr. Fail if there are more lines or a traceback."""
        lines = self.stderr.splitlines()
        assert len(lines) == 1, self.stderr
        return lines[0]


@dataclasses.dataclass(frozen=True, slots=True)
class Farm:
    """A state directory, and the project that commands run in."""

    home: pathlib.Path
    project: pathlib.Path
    variables: dict[str, str] = dataclasses.field(default_factory=dict, hash=False, kw_only=True)
    """Additional environment variables for all commands."""
    prefix: tuple[str, ...] = dataclasses.field(default=(), kw_only=True)
    """A command that runs each command, for example in other namespaces."""

    def start(self, *arguments: str, room: str = "harness") -> subprocess.Popen[str]:
        """Start `fuzz`, or another package's command, in a new interpreter and process group."""
        return spawn(room, _seeded(arguments), self.project, self.environment(), self.prefix)

    def launch(self, *arguments: str, room: str = "harness") -> Command:
        """Start a command like `start`, but as a fork if that makes no difference to it."""
        return launch(room, _seeded(arguments), self.project, self.environment(), self.prefix)

    def environment(self) -> dict[str, str]:
        """Return all environment variables of a command."""
        return {
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(ROOT),
            "FUZZ_HOME": str(self.home),
            "COLUMNS": "2000",  # so that no sentence of a summary is wrapped
            **FEW_PLUGINS,
            **bytecode_settings(),
            **self.variables,
        }

    def fuzz(self, *arguments: str) -> Done:
        """Run `fuzz` with these arguments, and wait for it."""
        began_s = time.monotonic()
        return finish(self.launch(*arguments), began_s)

    def hunt(
        self,
        *arguments: str,
        crashes: int = 0,
        deaths: int = 0,
        until: Callable[[], bool] = lambda: True,
    ) -> Done:
        """Run `fuzz`, and stop it early once it has found enough.

        That means the given numbers of replayed crashes and dead workers, and that `until` holds.
        """
        began_s = time.monotonic()
        process = self.launch(*arguments)
        while process.poll() is None:
            known = self.crashes.values() if crashes else ()
            judged = sum(record["state"] != "new" for record in known)
            died = len(self.said("WorkerDied")) if deaths and self.journals() else 0
            if judged >= crashes and died >= deaths and until():
                process.terminate()
                break
            pause(0.1)
        return finish(process, began_s)

    def triage(self, *arguments: str) -> Done:
        """Run `triage` with these arguments, and wait for it."""
        began_s = time.monotonic()
        return finish(self.launch(*arguments, room="triage"), began_s)

    @property
    def crashes(self) -> dict[str, dict[str, Any]]:
        """Return the record of each stored crash by its ID."""
        found = {}
        for folder in sorted((self.home / "crashes").glob("crash-*")):
            with contextlib.suppress(FileNotFoundError):  # a run has just renamed it
                text = (folder / "crash.json").read_text(encoding="utf-8")
                found[folder.name] = json.loads(text)
        return found

    def journals(self) -> list[pathlib.Path]:
        """Return the event logs, oldest first by the time of their folders."""
        found = (self.home / "runs").glob("*/events.jsonl")
        return sorted(found, key=lambda path: path.stat().st_ctime_ns)

    def events(self) -> list[dict[str, Any]]:
        """Return the parsed events of the last run."""
        # A run that is being polled may be in the middle of a line.
        *lines, _unfinished = self.journals()[-1].read_bytes().split(b"\n")
        return [json.loads(line) for line in lines]

    def said(self, kind: str) -> list[dict[str, Any]]:
        """Return the last run's events of one kind."""
        return [event for event in self.events() if event["event"] == kind]

    def children(self) -> list[int]:
        """Return the processes that use this state directory, including the command itself."""
        return list(_with_home(self.home))

    def wait_until_alone(self, limit_s: float) -> list[int]:
        """Wait up to `limit_s` for all processes to exit, and return those that remain."""
        end_s = time.monotonic() + limit_s
        while (left := self.children()) and time.monotonic() < end_s:
            pause(0.02)
        return left


def _seeded(arguments: tuple[str, ...]) -> tuple[str, ...]:
    """Give a command that searches pytest's `--hypothesis-seed`. A later `--seed` overrides it."""
    if arguments[:1] in (("run",), ("diff",), ("faults",)):
        return (arguments[0], "--seed", str(core.global_force_seed), *arguments[1:])
    return arguments


def spawn(
    room: str,
    arguments: Sequence[str],
    folder: pathlib.Path,
    variables: Mapping[str, str],
    prefix: Sequence[str] = (),
) -> subprocess.Popen[str]:
    """Start the command of a package in a new interpreter, in its own process group."""
    return subprocess.Popen(
        [*prefix, sys.executable, "-P", "-c", COMMAND.format(room), *arguments],
        cwd=folder,
        env=variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        process_group=0,
    )


def launch(
    room: str,
    arguments: Sequence[str],
    folder: pathlib.Path,
    variables: Mapping[str, str],
    prefix: Sequence[str] = (),
) -> Command:
    """Start a command like `spawn`, but as a fork if that makes no difference to it."""
    if prefix or COMMAND != _USUAL_COMMAND or not command_server.can_fork(variables):
        return spawn(room, arguments, folder, variables, prefix)
    program = "fuzz" if room == "harness" else room
    return command_server.Forked([program, *arguments], folder, variables)


def git(folder: pathlib.Path, *arguments: str) -> str:
    """Run git under a placeholder identity, and return its output."""
    who = ("-c", "user.name=nobody", "-c", "user.email=nobody@localhost")
    command = ["git", *who, *arguments]
    return subprocess.run(command, cwd=folder, check=True, capture_output=True, text=True).stdout


def finish(process: Command, began_s: float) -> Done:
    """Wait for a command from `Farm.start`, and kill it if it takes too long."""
    try:
        stdout, stderr = process.communicate(timeout=LIMIT_S)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        stdout, stderr = process.communicate()
        raise AssertionError(f"no end after {LIMIT_S} s:\n{stdout}\n{stderr}") from None
    return Done(process.returncode, stdout, stderr, time.monotonic() - began_s)


def pause(seconds: float) -> None:
    """Sleep between two polls."""
    threading.Event().wait(seconds)


def check_journal(events: list[dict[str, Any]]) -> None:
    """Check that the only `RunStarted` comes first and the only `RunFinished` comes last."""
    kinds = [event["event"] for event in events]
    assert kinds[0] == "RunStarted"
    assert kinds[-1] == "RunFinished"
    assert kinds.count("RunStarted") == kinds.count("RunFinished") == 1
    assert len({event["run"] for event in events}) == 1


def shas(corpus: pathlib.Path) -> set[str]:
    """Return the names of the inputs in a corpus folder."""
    return {path.name for path in corpus.iterdir()}


def named(done: Done) -> list[str]:
    """Return the crash IDs in the order of the summary."""
    return re.findall(r"^(crash-[0-9a-f]{12}) ", done.stdout, re.MULTILINE)


def _with_home(home: pathlib.Path) -> Iterator[int]:
    """Yield the processes with this FUZZ_HOME, which finds orphaned children too."""
    for pid in psutil.pids():
        if environment_of(pid).get("FUZZ_HOME") == str(home):
            yield pid
