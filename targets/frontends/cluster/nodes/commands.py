"""Runs administrative commands so that none of their processes can outlive the cluster."""

from __future__ import annotations

import collections
import pathlib
import shlex
import threading
from typing import Final, NamedTuple

from fuzzfarm.targets.frontends.cluster.interfaces import Unreachable
from fuzzfarm.targets.frontends.cluster.nodes.programs import Launch, Program
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.support.processes.log import Log
from fuzzfarm.targets.toolkit.servers.starting import NotStarted

CLOSED: Final = "the cluster has ended"


class Finished(NamedTuple):
    """The exit code and the output of a command."""

    code: int
    stdout: str
    stderr: str


class Commands:
    """A pool of slots for commands, which any thread may use."""

    def __init__(self, settings: ClusterSettings, folder: pathlib.Path) -> None:
        self._settings = settings
        self._folder = folder
        self._idle: collections.deque[Program] = collections.deque()
        self._all: list[Program] = []
        self._lock = threading.Condition()
        self._is_closed = False

    def run(self, launch: Launch, seconds: float) -> Finished:
        """Run a command. Raise Unreachable after `seconds`, and MissingError if it cannot start."""
        program = self._take()
        stdout = str(self._folder / f".stdout-{id(program)}")
        try:
            program.start(launch, stdout)
            for _ in waits.polls(seconds):
                if (code := program.tree.exit_code()) is not None:
                    text = Log(stdout).since(0).decode(errors="replace")
                    return Finished(code, text, program.output())
                if self._is_closed:
                    raise Unreachable(CLOSED)
        except NotStarted as problem:
            what = f"cluster {self._settings.name}: a command did not start"
            raise MissingError(f"{what} ({problem.cause}): {problem.fix}") from None
        finally:
            program.kill()
            with self._lock:
                self._idle.append(program)
                self._lock.notify_all()
        raise Unreachable(f"`{shlex.join(launch[0])}` did not end within {seconds:g} s")

    def finish(self) -> list[Program]:
        """Interrupt all commands, reject new ones, and return the slots for closing."""
        with self._lock:
            self._is_closed = True
            self._lock.wait_for(lambda: len(self._idle) == len(self._all), deadlines.scaled(5.0))
            return list(self._all)

    def _take(self) -> Program:
        with self._lock:
            if self._is_closed:
                raise Unreachable(CLOSED)
            if self._idle:
                return self._idle.pop()
            self._all.append(Program(self._settings, self._folder))
            return self._all[-1]
