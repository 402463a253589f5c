"""Provides what a server or an application needs first: its folder, files, backend and setup."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import os
import pathlib
import shutil
import sys
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.targets.support.processes.tree import ProcessTree
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.toolkit.servers import ports, postgresql, private_files, starting
from fuzzfarm.targets.toolkit.servers.settings import POSTGRESQL, ServerSettings, filled
from fuzzfarm.targets.toolkit.servers.starting import NotStarted
from fuzzfarm.targets.toolkit.world.process import SHARED_VARIABLE, free_port

_SCRIPTS: Final = str(pathlib.Path(sys.executable).parent)


def setup_program(name: str) -> str:
    """Return the program of a `setup`, from the project's environment if that has it."""
    if name in ("python", "python3"):
        return sys.executable
    return shutil.which(name, path=_SCRIPTS) or name


class Prerequisites:
    """The folder and the backend of one entry in one process. Both end with that process.

    `root` is a temporary folder of that process.
    """

    def __init__(self, settings: ServerSettings, root: pathlib.Path) -> None:
        self._settings, self._root = settings, root
        self._backend: ProcessTree | None = None
        self.folder = self._root / "dir"
        """The scratch folder, `{dir}`."""
        self.values: dict[str, object] = {}
        """The values of the placeholders."""

    def clear(self) -> None:
        """Stop the backend, and empty the folder."""
        self.stop()
        remove_tree(self.folder)
        self.folder.mkdir(parents=True)

    def provide(self, values: Mapping[str, object], start_s: float) -> None:
        """Start the backend and run the setup, each within `start_s` seconds, or raise NotStarted.

        `values` has further placeholders. Call `clear` first.
        """
        settings = self._settings = dataclasses.replace(self._settings, start_seconds=start_s)
        self.values = {"dir": self.folder, "project": settings.project, **values}
        if settings.backend == POSTGRESQL:
            self._provide_postgresql()
            return
        if settings.backend:
            with _step("backend"):
                starting.start(self._tree(), settings, self._launch_backend)
        self._set_up()

    def configure(self) -> dict[str, str]:
        """Write the entry's files and return its variables, both with the current `values`."""
        for name, text in self._settings.files.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(filled(text, self.values), encoding="utf-8")
        variables = self._settings.environment
        if self._settings.backend == POSTGRESQL:
            variables = postgresql.VARIABLES | variables
        return {name: filled(str(text), self.values) for name, text in variables.items()}

    def use_port(self, port: int) -> None:
        """Fill the placeholders for the ports of the entry's command."""
        self.values |= {"port": port, **ports.placeholders(self._settings, port)}

    def has_lost_backend(self) -> bool:
        """Return whether a backend was started and has ended."""
        return self._backend is not None and self._backend.exit_code() is not None

    def stop(self) -> None:
        """End the backend and all of its descendants."""
        if self._backend is not None:
            self._backend.kill()

    def _tree(self, grace_s: float = 0.0) -> ProcessTree:
        if self._backend is None or self._backend.is_closed:
            self._backend = ProcessTree([str(self._root)], grace_s=grace_s)
        return self._backend

    def _launch_backend(self, port: int) -> tuple[list[str], dict[str, str]]:
        self.values["backend_port"] = port
        command = starting.command_line(self._settings.backend, self.values)
        return command, self.configure()

    def _provide_postgresql(self) -> None:
        """Start a database. The first one of a command is set up, and later ones are its copies."""
        template, tree = self._template(), self._tree(postgresql.GRACE_S)
        with _step("backend"):
            database = postgresql.Database(tree, self._settings, self._root / "postgresql")
            if template.exists():
                database.restore(template)
                self.values |= database.start()
                return
            database.create()
            self.values |= database.start()
        has_written_files = self._set_up()
        if not has_written_files:  # a copy of the database would lack them
            with _step("backend"):
                database.save(template)
                self.values |= database.start()

    def _template(self) -> pathlib.Path:
        settings = self._settings
        causes = (settings.project, settings.setup, settings.environment, settings.files)
        digest = hashlib.sha256(repr((sys.executable, causes)).encode()).hexdigest()
        return pathlib.Path(os.environ.get(SHARED_VARIABLE, self._root), f"template-{digest[:16]}")

    def _set_up(self) -> bool:
        """Run the entry's setup, if it has one, and return whether that has changed the folder."""
        if not self._settings.setup:
            return False
        if self._settings.command:  # a migration may load the server's settings, with their ports
            self.use_port(free_port())
        command = starting.command_line(self._settings.setup, self.values)
        command[0] = setup_program(command[0])
        variables = self.configure()
        variables.setdefault("PATH", os.pathsep.join((_SCRIPTS, *os.get_exec_path())))
        before = self._change_times()
        with _step("setup"), contextlib.closing(ProcessTree()) as tree:
            starting.complete(tree, self._settings, (command, variables))
            if database := private_files.changed_database(id(tree)):
                raise NotStarted(
                    f"it changed only its own copy of {database.name}",
                    "use `environment` to put the database into {dir} or into a backend",
                )
        return self._change_times() != before

    def _change_times(self) -> dict[pathlib.Path, int]:
        found = {}
        for path in self.folder.rglob("*"):
            with contextlib.suppress(FileNotFoundError):  # a backend has just removed it
                found[path] = path.lstat().st_mtime_ns
        return found


@contextlib.contextmanager
def _step(key: str) -> Iterator[None]:
    """Name the entry's key in the cause of a failed start."""
    try:
        yield
    except NotStarted as problem:
        fix = problem.fix.replace("{port}", "{backend_port}")
        raise NotStarted(f"its {key}: {problem.cause}", fix) from None
