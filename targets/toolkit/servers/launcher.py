"""The one way in which targets reach a server: by starting it, or at its address."""

from __future__ import annotations

import abc
import dataclasses
import math
import os
import pathlib
import socket
import time
import weakref
from collections.abc import Callable, Mapping, Sequence
from types import TracebackType
from typing import Final

from fuzzfarm.targets.support import temporary_folders
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.processes.log import Log
from fuzzfarm.targets.support.processes.tree import ProcessTree
from fuzzfarm.targets.support.processes.waits import polls
from fuzzfarm.targets.toolkit.oracles import Hang
from fuzzfarm.targets.toolkit.servers import (
    failures,
    liveness,
    ports,
    python_probe,
    reports,
    starting,
)
from fuzzfarm.targets.toolkit.servers.coverage import starts
from fuzzfarm.targets.toolkit.servers.coverage.interface import Coverage, coverage_for
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.observation import REPORT_S, Observed
from fuzzfarm.targets.toolkit.servers.prerequisites import Prerequisites
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, filled
from fuzzfarm.targets.toolkit.servers.starting import NotStarted, Ready
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided
from fuzzfarm.targets.toolkit.world.process import listens

__all__ = ["HOST", "Attached", "Launched", "Prepare", "Ready", "Server", "open_server"]

HOST: Final = "127.0.0.1"
CAREFUL: Final = 16
"""The number of executions after a start that wait until the server is idle. They cover replays."""
SLOW_S: Final = 0.005
"""The duration from which every execution waits like that, because it then costs little."""
RESTART_PATIENCE: Final = 3
"""The multiple of `start_seconds` that a server gets once it has started in time."""
MOST_FAILED_STARTS: Final = 3
"""The number of failed restarts in a row that end the job."""
QUIET_LOG_S: Final = 0.05
"""The time without output after which the report of a server at an address counts as complete."""
Prepare = Callable[[pathlib.Path], Mapping[str, object]]
"""A function that fills the server's folder before a start, and returns further placeholders."""
_servers: Final[weakref.WeakSet[Server]] = weakref.WeakSet()


class Server(abc.ABC):
    """A server that a check talks to."""

    def __init__(self, settings: ServerSettings) -> None:
        self.settings = settings
        self.values: Mapping[str, object] = {}
        """The values of the placeholders at the latest start."""
        _servers.add(self)

    @property
    def coverage(self) -> Coverage | None:
        """The server's coverage, or None if the search is unguided."""
        return None

    @property
    @abc.abstractmethod
    def address(self) -> tuple[str, int]:
        """The host and port. Reading this starts the server if necessary, on a new port."""

    @property
    def pid(self) -> int | None:
        """The process ID, or None if the farm did not start the server."""
        return None

    @property
    def can_fork(self) -> bool:
        """Whether a fork of this process can use this object without sharing a backend."""
        return True

    @abc.abstractmethod
    def examine(self, *, suspect: bool = False) -> None:
        """Raise ServerFailure if the server has died or reported a panic since the last call.

        This is cheap, unless `suspect` states that a connection was lost or a reply is missing.
        It then waits for a dying server to finish its report, and detects one that stays busy.
        Raise Undecided if another process killed or froze the server. The harness counts that as
        an execution without a verdict.
        """

    def linger(self, seconds: float) -> None:  # noqa: B027 - most kinds have nothing to wait for
        """Wait for a delayed failure, and raise it like `examine`."""

    def not_started(self, problem: NotStarted) -> FarmError:
        """Return the error for a failed start."""
        name = self.settings.name
        return MissingError(f"server {name} did not start ({problem.cause}): {problem.fix}")

    def watch(self) -> _Execution:
        """Run one execution. If the server failed, raise ServerFailure in place of its result."""
        return _Execution(self)

    def last_output(self) -> str:
        """Return the server's output during the current execution, for the report of a hang."""
        return ""

    def give_up(self, summary: str) -> None:  # noqa: B027 - only our own can be restarted
        """Handle a server that does not reply. `summary` names the failure."""

    def stop(self) -> None:  # noqa: B027 - a server at an address keeps running
        """Stop the server if the farm started it. The next use starts it again."""


class _Execution:
    """The context manager of `Server.watch`."""

    def __init__(self, server: Server) -> None:
        self._server = server

    def __enter__(self) -> None:
        return None

    def __exit__(
        self, kind: type | None, error: BaseException | None, _: TracebackType | None
    ) -> None:
        if kind is None:
            self._server.examine()
        elif isinstance(error, Hang):
            self._server.examine(suspect=True)
            self._server.give_up(failures.SILENT)
        elif isinstance(error, Exception) and not isinstance(error, ServerFailure | Undecided):
            self._server.examine(suspect=True)  # a death explains whatever the check saw


class _Slot:
    """The folder, processes and coverage of a launched server in one worker."""

    def __init__(self, settings: ServerSettings, command: Sequence[str]) -> None:
        self.owner = os.getpid()
        self.folder = temporary_folders.own_folder("fuzzfarm-server-")
        self.tree = ProcessTree([str(self.folder)])
        self.prerequisites = Prerequisites(settings, self.folder)
        self.coverage = coverage_for(command, self.folder)
        self.observed: Observed | None = None


class Launched(Server):
    """A server that belongs to this process. It starts on first use, and again after a death.

    A fork of the process gets a server of its own.
    """

    def __init__(
        self, settings: ServerSettings, ready: Ready = listens, prepare: Prepare | None = None
    ) -> None:
        super().__init__(settings)
        self._ready = ready
        self._prepare = prepare
        self._slot: _Slot | None = None
        self._executions = 0
        self._examined_s = 0.0
        self._has_run = False
        self._failed_starts = 0

    @property
    def folder(self) -> pathlib.Path:
        """The server's scratch folder, `{dir}`. It is emptied before each start."""
        return self._own().prerequisites.folder

    @property
    def coverage(self) -> Coverage | None:
        """The server's coverage, or None if the search is unguided."""
        return self._own().coverage

    @property
    def address(self) -> tuple[str, int]:
        """The host and port. Reading this starts the server if necessary, on a new port."""
        return HOST, (self._observed() or self._restart()).port

    @property
    def pid(self) -> int:
        """The ID of the process that listens. Reading this starts the server if necessary."""
        return (self._observed() or self._restart()).pid

    def examine(self, *, suspect: bool = False) -> None:
        """Raise ServerFailure if the server has failed since the last call; see `Server`."""
        observed = self._observed()
        if observed is None:
            return
        self._executions += 1
        is_careful = self._executions <= CAREFUL or time.monotonic() > self._examined_s + SLOW_S
        is_calm = not (suspect or is_careful) and observed.is_calm()
        error = None if is_calm else observed.verdict(suspect=suspect)
        self._examined_s = time.monotonic()
        if error is None:
            return
        if not (failures.leaves_intact(error) and observed.is_calm()):
            self.stop()
        elif isinstance(error, ServerFailure):
            error.has_survived = True
        raise error

    def linger(self, seconds: float) -> None:
        """Wait for a delayed failure, and raise it like `examine`."""
        if observed := self._observed():
            self._executions = 0
            self.examine(suspect=observed.linger(seconds))

    def give_up(self, summary: str) -> None:
        """Stop a server that does not reply, and raise ServerFailure."""
        if observed := self._observed():
            output = observed.output()
            self.stop()
            raise ServerFailure(summary, None, output)

    def last_output(self) -> str:
        """Return the server's output during the current execution, for the report of a hang."""
        observed = self._observed()
        return observed.output() if observed else ""

    def stop(self) -> None:
        """Kill the server and all of its descendants. The next use starts it again."""
        slot = self._slot
        if slot is not None and slot.owner == os.getpid():
            slot.observed = None
            starts.forget(self.settings.name)
            slot.tree.kill()
            slot.prerequisites.stop()

    def command_line(self, words: Sequence[str], values: Mapping[str, object]) -> list[str]:
        """Return a command with its placeholders filled, and the program's path made absolute."""
        return starting.command_line(words, values)

    def _own(self) -> _Slot:
        if self._slot is None or self._slot.owner != os.getpid():
            words = self.settings.command
            values = {"project": self.settings.project}
            self._slot = _Slot(self.settings, self.command_line(words, values) if words else ())
        return self._slot

    def _observed(self) -> Observed | None:
        slot = self._slot
        return slot.observed if slot is not None and slot.owner == os.getpid() else None

    def _restart(self) -> Observed:
        slot = self._own()
        limit_s = self.settings.start_limit_s()
        if self._has_run:  # it starts in time unless the machine is busy
            limit_s *= RESTART_PATIENCE
        settings = dataclasses.replace(self.settings, start_seconds=limit_s)
        try:
            observed = self._start(slot, settings)
        except NotStarted as problem:
            self.stop()
            self._failed_starts += 1
            if not self._has_run or self._failed_starts >= MOST_FAILED_STARTS:
                raise self.not_started(problem) from None
            reason = f"the server did not restart after a failure: {problem.fix}"
            raise Undecided("server restarts that failed or timed out", reason) from None
        if slot.coverage:
            slot.coverage.attach(observed.pid)
        starts.announce(self.settings.name, slot.coverage)
        slot.observed = observed
        self._executions = 0
        self._failed_starts = 0
        self._has_run = True
        return observed

    def _start(self, slot: _Slot, settings: ServerSettings) -> Observed:
        prerequisites = slot.prerequisites
        prerequisites.clear()
        values = ports.idle_values(settings, self.folder)
        values |= self._prepare(self.folder) if self._prepare else {}
        prerequisites.provide(values, settings.start_seconds)
        self.values = prerequisites.values

        def launch(port: int) -> tuple[list[str], dict[str, str]]:
            prerequisites.use_port(port)
            own = prerequisites.configure()
            guided = slot.coverage.variables() if slot.coverage else {}
            variables = {**guided, **own, **python_probe.variables(settings, own)}
            return self.command_line(settings.command, self.values), variables

        if slot.tree.is_closed:
            slot.tree = ProcessTree([str(slot.folder)])
        log = _log_path(settings, self.values)
        return starting.start(slot.tree, settings, launch, self._ready, log)


class Attached(Server):
    """A server that the user started. Its reports are read from `log`, if that is set."""

    def __init__(self, settings: ServerSettings, ready: Ready = listens) -> None:
        super().__init__(settings)
        self._ready = self._accepts if ready is listens else ready
        self._log = _log_path(settings, {"project": settings.project})
        if self._log and not os.access(self._log, os.R_OK):
            raise FarmError(
                f"server {settings.name}: the log {self._log} cannot be read: set log to the file "
                "that receives the server's stderr"
            )
        self._reports = reports.Reports([Log(self._log)] if self._log else [])
        self._owner = os.getpid()

    @property
    def address(self) -> tuple[str, int]:
        """The host and port."""
        self._adopt()
        host, _, port = self.settings.address.rpartition(":")
        return host.strip("[]"), int(port)

    def watch(self) -> _Execution:
        """Run one execution. If the server failed, raise ServerFailure in place of its result."""
        self._adopt()
        return super().watch()

    def examine(self, *, suspect: bool = False) -> None:
        """Raise ServerFailure for a report in the log, or for a death that the log explains.

        Raise ServerGoneError if the server is suspect and stays unreachable without that.
        """
        self._adopt()
        if suspect and self._log:
            self._await_quiet()
        if self._reports.have_begun():
            self._await_quiet()
            output = self._reports.text()
            self._reports.skip()
            if error := failures.of_report(output):
                raise error
        if suspect:
            self._require_reachable()
        self._reports.pass_execution()

    def linger(self, seconds: float) -> None:
        """Wait for a delayed report, and raise it like `examine`."""
        self._adopt()
        if self._log and any(self._reports.have_begun() for _ in polls(seconds)):
            self.examine()

    def _adopt(self) -> None:
        """Skip the output from before this process was forked, which other executions caused."""
        if self._owner != os.getpid():
            self._owner = os.getpid()
            self._reports.skip()

    def _accepts(self, _port: int) -> bool:
        socket.create_connection(self.address, 2.0).close()
        return True

    def _require_reachable(self) -> None:
        port = self.address[1]
        try:
            self._ready(port)
        except OSError:
            output = self._reports.text(late=True)
            self._reports.skip()
            if output.strip():
                raise ServerFailure(failures.DIED, None, output) from None
            try:
                liveness.patiently(lambda: self._ready(port), OSError)
            except OSError as error:
                raise liveness.gone(f"the server at {self.settings.address}", error) from None

    def _await_quiet(self) -> None:
        size = -1
        grown_s = 0.0
        for waited_s in polls(REPORT_S):
            if size != (size := self._reports.size()):
                grown_s = waited_s
            # Other clients may keep the log growing.
            is_quiet = waited_s >= min(grown_s + QUIET_LOG_S, 1.0)
            if is_quiet and not reports.is_unfinished(self._reports.text()):
                return


def open_server(
    settings: ServerSettings, ready: Ready = listens, prepare: Prepare | None = None
) -> Server:
    """Return the server that the settings describe, without starting it yet."""
    return Launched(settings, ready, prepare) if settings.command else Attached(settings, ready)


def has_servers() -> bool:
    """Return whether this process has any server objects."""
    return bool(_servers)


def launched() -> list[Launched]:
    """Return the servers that this process starts from a command."""
    return [server for server in _servers if isinstance(server, Launched)]


def can_fork() -> bool:
    """Return whether forks of this process would share no backend."""
    return all(server.can_fork for server in _servers)


def settle(*, waits: bool, most_s: float = math.inf) -> None:
    """Raise the first failure that a server of this process shows after an input has passed.

    With `waits`, an idle server gets its `late_seconds` to fail, but no more than `most_s`.
    """
    for server in list(_servers):
        server.linger(min(server.settings.late_seconds, most_s) if waits else 0.0)


def _log_path(settings: ServerSettings, values: Mapping[str, object]) -> str:
    return str(pathlib.Path(settings.project, filled(settings.log, values))) if settings.log else ""
