"""The throwaway database of an entry with `backend = "postgresql"`."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import re
import shutil
from typing import Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.processes.tree import ProcessTree
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.toolkit.servers import starting
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.servers.starting import NotStarted

VARIABLES: Final = {
    "DATABASE_URL": "{backend_url}",
    "PGHOST": "127.0.0.1",
    "PGPORT": "{backend_port}",
    "PGUSER": "postgres",
    "PGPASSWORD": "{backend_password}",
    "PGDATABASE": "postgres",
}
"""The variables that clients get, unless the entry's `environment` sets them."""
GRACE_S: Final = deadlines.scaled(3.0)
"""The time for a shutdown. PostgreSQL leaves a segment of shared memory behind if it is killed."""
INSTALL: Final = "install its server, as with `apt install postgresql`, or put initdb on PATH"
_INSTALLED: Final = ("usr/lib/postgresql/*/bin/initdb", "usr/pgsql-*/bin/initdb")
"""The places outside PATH where the packages for Debian and Red Hat put the programs."""
_NOBODY: Final = 65534
_AS_NOBODY: Final = (
    f"--reuid={_NOBODY}",
    f"--regid={_NOBODY}",
    "--clear-groups",
    # The temporary folders above the data, and perhaps the programs, are private to root.
    "--securebits=+no_setuid_fixup",
    "--inh-caps=+dac_override",
    "--ambient-caps=+dac_override",
)
_CREATION: Final = (
    "--username=postgres",
    "--encoding=UTF8",
    "--locale=C.UTF-8",
    "--no-sync",
    "--wal-segsize=1",
    "--auth=md5",  # Django connects for each request, and SCRAM is slow by design
)
_OPTIONS: Final = (
    "--listen_addresses=127.0.0.1",
    "--unix_socket_directories=",
    "--logging_collector=off",
    "--fsync=off",
    "--full_page_writes=off",
    "--max_wal_size=32MB",
    "--shared_buffers=16MB",
    "--dynamic_shared_memory_type=mmap",  # its files are then removed with the data
)
_ENVIRONMENT: Final = {"LC_ALL": "C", "TZ": "UTC"}


def programs_folder() -> pathlib.Path | None:
    """Return the folder of the PostgreSQL on PATH, or else of the newest one, or None."""
    if on_path := shutil.which("initdb"):
        return pathlib.Path(on_path).resolve().parent
    folders = [file.parent for pattern in _INSTALLED for file in pathlib.Path("/").glob(pattern)]
    return max(folders, key=lambda path: [*map(int, re.findall(r"\d+", str(path)))], default=None)


class Database:
    """A PostgreSQL that runs in `tree` and keeps its files in `folder`, which is emptied first.

    The constructor and the methods raise NotStarted.
    """

    def __init__(self, tree: ProcessTree, settings: ServerSettings, folder: pathlib.Path) -> None:
        programs = programs_folder()
        if programs is None:
            raise NotStarted("PostgreSQL was not found", INSTALL)
        self._tree = tree
        self._programs = programs
        self._folder = folder
        self._settings = dataclasses.replace(settings, project="")  # it needs none of its files
        self._data = folder / "data"
        self._password = folder / "password"
        remove_tree(folder)

    def create(self) -> None:
        """Create an empty database. A random password keeps the machine's other users out."""
        self._folder.mkdir()
        self._password.write_text(os.urandom(16).hex(), encoding="ascii")
        command = self._command("initdb", *_CREATION, f"--pwfile={self._password}")
        starting.complete(self._tree, self._settings, (command, _ENVIRONMENT))

    def start(self) -> dict[str, object]:
        """Start the server, and return the values of its placeholders."""
        command = self._command("postgres", *_OPTIONS)
        port = starting.start(
            self._tree,
            self._settings,
            lambda free: ([*command, f"--port={free}"], _ENVIRONMENT),
            self._is_ready,
        ).port
        password = self._password.read_text(encoding="ascii")
        url = f"postgresql://postgres:{password}@127.0.0.1:{port}/postgres"
        return {"backend_port": port, "backend_password": password, "backend_url": url}

    def save(self, template: pathlib.Path) -> None:
        """Stop the server, and copy its files to `template`, unless another process was first."""
        self._tree.kill()
        (self._data / "postmaster.pid").unlink(missing_ok=True)  # a late shutdown leaves it
        draft = self._folder.with_name("draft")
        self._copy(self._folder, draft)
        with contextlib.suppress(OSError):
            draft.rename(template)
        remove_tree(draft)

    def restore(self, template: pathlib.Path) -> None:
        """Take the files that `save` has copied, in place of `create`."""
        self._copy(template, self._folder)

    def _copy(self, source: pathlib.Path, copy: pathlib.Path) -> None:
        remove_tree(copy)
        # Unlike shutil, this keeps the owner, and the sandbox need not check a thousand calls.
        starting.complete(self._tree, self._settings, (["cp", "-a", str(source), str(copy)], {}))

    def _is_ready(self, _port: int) -> bool:
        """Return whether the server takes logins. It accepts connections before that."""
        return (self._data / "postmaster.pid").read_bytes().split()[-1:] == [b"ready"]

    def _command(self, program: str, *options: str) -> list[str]:
        command = [str(self._programs / program), "-D", str(self._data), *options]
        if os.geteuid() != 0:
            return command
        if shutil.which("setpriv") is None:
            fix = "install setpriv from util-linux, or run fuzzfarm as another user"
            raise NotStarted("PostgreSQL does not run as root", fix)
        # A change of the user clears the signal that ends a server with its guardian.
        return ["setpriv", *_AS_NOBODY, "--pdeathsig=QUIT", *command]
