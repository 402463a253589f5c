"""Runs the programs of a node, and explains why one has ended."""

from __future__ import annotations

import pathlib
import signal
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.support.processes.tree import ProcessTree
from fuzzfarm.targets.toolkit.servers import failures, loaded_files, reports, starting
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

Launch = tuple[Sequence[str], Mapping[str, str]]
"""A command line and its additional variables."""
LOG_BYTES: Final = 1 << 15
_CRASHES: Final = (signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGFPE)


class Program:
    """A slot for one command, in the network namespace of the thread that creates it.

    The cluster's `folder` is removed when the slot is closed or this process is killed.
    """

    def __init__(self, settings: ClusterSettings, folder: pathlib.Path) -> None:
        self.tree = ProcessTree([str(folder)])
        self._settings = ServerSettings(
            settings.name,
            project=settings.project,
            start_seconds=settings.start_seconds,
            memory_mib=settings.memory_mib,
        )
        self._begin = 0
        self.is_started = False
        """Whether the command is meant to be running."""

    def start(self, launch: Launch, stdout: str = "") -> None:
        """Start the command, with its stdout in a file if one is given. Raise NotStarted."""
        self._begin = self.tree.log.size()
        starting.spawn(self.tree, self._settings, launch, stdout=stdout)
        self.is_started = True

    def kill(self) -> None:
        """End the command and its descendants."""
        self.is_started = False
        loaded_files.note_executables(self.tree)
        self.tree.kill()

    def has_ended(self) -> bool:
        """Return whether the command has ended although it is meant to be running."""
        return self.is_started and self.tree.exit_code() is not None

    def has_crashed(self) -> bool:
        """Return whether the command has ended with a bug, rather than with an ordinary error."""
        if not self.has_ended():
            return False
        code = self.tree.exit_code() or 0
        is_fatal = -code in _CRASHES or code - 128 in _CRASHES or self.tree.is_too_big
        return is_fatal or (code > 0 and reports.shows_bug(self.output()))

    def listens(self) -> bool:
        """Return whether any of its processes has a listening TCP socket or a UDP socket."""
        if is_listening := procfs.serves(self.tree.members()):
            loaded_files.note_executables(self.tree)  # it may crash before it is killed
        return is_listening

    def output(self) -> str:
        """Return the output since the last start."""
        return _text(self.tree.log.since(self._begin))

    def log(self) -> str:
        """Return the last whole lines of the output, across restarts."""
        start = max(0, self.tree.log.size() - LOG_BYTES)
        text = _text(self.tree.log.since(start))
        return text.partition("\n")[2] if start else text

    def death(self) -> Exception:
        """Return the ServerFailure of a command that has ended, or Undecided if it was killed."""
        output, code = self.output(), self.tree.exit_code() or 0
        if self.tree.is_too_big:
            return failures.ServerFailure(failures.TOO_BIG, None, output)
        return failures.of_exit(128 - code if code - 128 in _CRASHES else code, output)

    def problem(self) -> starting.NotStarted:
        """Return the cause and the fix for a command that did not start."""
        found = starting.explained(self.tree, self._settings, self.output())
        fix = found.fix.replace("127.0.0.1:{port}", "{address}")
        return starting.NotStarted(found.cause, fix.replace("{port}, which is free", "{address}"))


def _text(data: bytes) -> str:
    return data.decode(errors="replace").replace("\0", "")
