"""The one way in which targets reach a server: by starting it, or at its address."""

from __future__ import annotations

import abc
import contextlib
import os
import pathlib
import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support import temporary_folders
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit import liveness
from fuzzfarm.targets.toolkit.servers.coverage import starts
from fuzzfarm.targets.toolkit.servers.coverage.interface import Coverage, coverage_for
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, filled
from fuzzfarm.targets.toolkit.world.process import ServerProcess, StartError, listens

HOST: Final = "127.0.0.1"
Ready = Callable[[int], bool]
"""A function that returns whether the server on a port is ready. An OSError means "not yet"."""
Prepare = Callable[[pathlib.Path], Mapping[str, object]]
"""A function that fills the server's folder before a start, and returns further placeholders."""


class Server(abc.ABC):
    """A server that a check talks to."""

    settings: ServerSettings
    coverage: Coverage | None = None
    """The server's coverage, or None if the search is unguided."""

    @property
    @abc.abstractmethod
    def address(self) -> tuple[str, int]:
        """The host and port. Reading this starts the server if necessary, on a new port."""

    @property
    def pid(self) -> int | None:
        """The process ID, or None if the farm did not start the server."""
        return None

    @abc.abstractmethod
    def examine(self, *, suspect: bool = False) -> None:
        """Raise ServerFailure if the server has died or reported a panic since the last call.

        This is cheap, unless `suspect` states that a connection was lost or a reply is missing.
        It then waits for a dying server to finish its report.
        """

    @contextlib.contextmanager
    def watch(self) -> Iterator[None]:
        """Run one execution. If the server failed, raise ServerFailure in place of its result."""
        try:
            yield
        except Exception:  # a death explains whatever the check saw, so it takes precedence
            self.examine(suspect=True)
            raise
        self.examine()

    def last_output(self) -> str:
        """Return the last lines that a running server has written, for the report of a hang."""
        return ""

    def stop(self) -> None:  # noqa: B027 - a server at an address keeps running
        """Stop the server if the farm started it. The next use starts it again."""


class Launched(Server):
    """A server that belongs to this process. It starts on first use, and again after a death."""

    def __init__(
        self, settings: ServerSettings, ready: Ready = listens, prepare: Prepare | None = None
    ) -> None:
        self.settings = settings
        self._ready, self._prepare = ready, prepare
        self._process: ServerProcess | None = None
        self._backend: ServerProcess | None = None
        self._own = temporary_folders.own_folder("fuzzfarm-server-")
        self.folder = self._own / "dir"
        """The server's scratch folder, `{dir}`. It is emptied before each start."""
        self.coverage = coverage_for(self._command(settings.command, {}), self._own)

    @property
    def address(self) -> tuple[str, int]:
        """The host and port. Reading this starts the server if necessary, on a new port."""
        return HOST, self._running().port

    @property
    def pid(self) -> int:
        """The process ID. Reading this starts the server if necessary."""
        return self._running().pid

    def examine(self, *, suspect: bool = False) -> None:
        """Raise ServerFailure if the server has died since the last call."""
        if self._process is None:
            return
        code = self._process.ended(0.5 if suspect else 0.0)
        if code is not None:
            output = self._process.last_words(200)
            self.stop()
            raise ServerFailure(f"the server died with exit code {code}", code, output)

    def last_output(self) -> str:
        """Return the last lines that a running server has written, for the report of a hang."""
        return "" if self._process is None else self._process.last_words(40)

    def stop(self) -> None:
        """Stop the server. The next use starts it again."""
        for process in filter(None, (self._process, self._backend)):
            process.stop()
        self._process = self._backend = None

    def _running(self) -> ServerProcess:
        if self._process is None:
            try:
                self._process = self._start()
            except (StartError, OSError) as error:
                cause = " ".join(str(error).split())
                raise MissingError(
                    f"server {self.settings.name} did not start ({cause}): check its command"
                ) from None
        return self._process

    def _start(self) -> ServerProcess:
        settings = self.settings
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir()
        values: dict[str, object] = {"dir": self.folder, "project": settings.project}
        values |= self._prepare(self.folder) if self._prepare else {}
        if settings.backend:
            self._backend = ServerProcess(
                lambda port: self._command(settings.backend, values | {"backend_port": port}),
                listens,
            )
            values["backend_port"] = self._backend.port
        variables = dict(self.coverage.variables()) if self.coverage else {}
        # A sanitizer reserves terabytes of address space, so it limits its resident memory instead.
        variables["ASAN_OPTIONS"] = "hard_rss_limit_mb=4096"

        def command(port: int) -> list[str]:
            values["port"] = port
            for name, text in settings.files.items():
                (self.folder / name).write_text(filled(text, values), encoding="utf-8")
            variables.update((k, filled(str(v), values)) for k, v in settings.environment.items())
            return self._command(settings.command, values)

        process = ServerProcess(command, self._ready, variables, 1 << 62)
        if self.coverage:
            self.coverage.attach(process.pid)
        starts.announce(settings.name, self.coverage)
        return process

    def _command(self, words: Sequence[str], values: Mapping[str, object]) -> list[str]:
        program, *arguments = (filled(word, values) for word in words)
        is_path = os.sep in program
        return [
            str(pathlib.Path(self.settings.project, program)) if is_path else program,
            *arguments,
        ]


class Attached(Server):
    """A server that the user started."""

    def __init__(self, settings: ServerSettings, ready: Ready = listens) -> None:
        self.settings = settings
        self._ready = ready

    @property
    def address(self) -> tuple[str, int]:
        """The host and port."""
        host, _, port = self.settings.address.rpartition(":")
        return host.strip("[]"), int(port)

    def examine(self, *, suspect: bool = False) -> None:
        """Raise ServerGoneError if the server is suspect and stays unreachable."""
        if suspect:
            try:
                liveness.patiently(lambda: self._ready(self.address[1]), OSError)
            except OSError as error:
                raise liveness.gone(f"the server at {self.settings.address}", error) from None


def open_server(
    settings: ServerSettings, ready: Ready = listens, prepare: Prepare | None = None
) -> Server:
    """Return the server that the settings describe, without starting it yet."""
    return Launched(settings, ready, prepare) if settings.command else Attached(settings, ready)
