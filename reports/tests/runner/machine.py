"""Confines act with bubblewrap, because act executes every step directly on this machine.

Inside there is only loopback, a user without privileges, the system's programs to read, and one
folder to write. Never start act elsewhere: even `act --version` looks up a route to the internet.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import shlex
import shutil
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence

from fuzzfarm.reports.tests.runner.supplies import HERE, Supplies
from fuzzfarm.triage.tests.github_server import GitHub, listening

INSIDE = "/runner"
"""The path at which jobs see the writable folder. fuzzfarm's sandbox treats /tmp differently."""
SYSTEM = ("/usr", "/etc", "/bin", "/sbin", "/lib", "/lib64", "/sys")
PROGRAMS = ("act", "node", "git", "go")
"""The programs that jobs get from the tests' PATH, in addition to those of the system."""
_LISTEN_AND_RUN = """
import os, socket, sys
channel, port, *command = sys.argv[1:]
listener = socket.create_server(("127.0.0.1", int(port)))
with socket.socket(fileno=int(channel)) as outside:
    socket.send_fds(outside, [b"."], [listener.fileno()])
os.execvp(command[0], command)
"""
"""Opens the GitHub server's port inside the namespace, and hands the socket to the test."""


@dataclasses.dataclass(frozen=True, slots=True)
class Machine:
    """The folders that jobs can reach."""

    folder: pathlib.Path
    supplies: Supplies
    readable: tuple[pathlib.Path, ...]

    def install(self) -> None:
        """Fill the folder with the programs, and with uv's cache and settings."""
        programs = self.folder / "tools" / "bin"
        shutil.copytree(HERE / "programs", programs)
        # Started through a link, a relocatable Python would create broken environments.
        python = shlex.quote(os.path.realpath(sys._base_executable))
        for name in ("python", "python3"):
            (programs / name).write_text(f'#!/bin/sh\nexec {python} "$@"\n', "utf-8")
            (programs / name).chmod(0o755)
        for name, path in _programs().items():
            (programs / name).symlink_to(path)
        cache = self.folder / "uv-cache"
        shutil.copytree(self.supplies.uv_cache, cache, symlinks=True, copy_function=_link_or_copy)
        (self.folder / "settings" / "uv").mkdir(parents=True)
        (self.folder / "settings" / "uv" / "uv.toml").write_text("no-index = true\n", "utf-8")

    def run(
        self, command: Sequence[str], variables: Mapping[str, str], github: GitHub, timeout_s: float
    ) -> Iterator[str]:
        """Yield the lines that a command prints, while `github` answers it at its usual address.

        An empty value in `variables` removes that variable.
        """
        environment = {**self._variables(), **variables}
        with contextlib.ExitStack() as stack:
            ours, theirs = map(stack.enter_context, socket.socketpair())
            port = github.url.rpartition(":")[2]
            start = ("python3", "-I", "-c", _LISTEN_AND_RUN, str(theirs.fileno()), port)
            process = subprocess.Popen(
                [*self._bubblewrap(), *start, *command],
                env={name: value for name, value in environment.items() if value},
                pass_fds=[theirs.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                encoding="utf-8",
                errors="replace",
            )
            stack.enter_context(process)
            stack.callback(process.kill)  # this ends every process in the namespace
            deadline = threading.Timer(timeout_s, process.kill)
            deadline.start()
            stack.callback(deadline.cancel)
            theirs.close()
            _, received, _, _ = socket.recv_fds(ours, 1, 1)
            assert received, f"the namespaces could not be created: {process.stdout.read()}"
            stack.enter_context(listening(github, socket.socket(fileno=received[0])))
            yield from process.stdout
            if process.wait() < 0:
                raise TimeoutError(f"{command[0]} did not finish within {timeout_s} s")

    def _bubblewrap(self) -> list[str]:
        words = [shutil.which("bwrap"), "--unshare-all", "--unshare-user", "--die-with-parent"]
        words += ["--new-session", "--cap-drop", "ALL", "--hostname", "localhost"]
        words += ["--uid", os.getuid() or 65534, "--gid", os.getgid() or 65534]
        words += ["--dev", "/dev", "--proc", "/proc", "--tmpfs", "/tmp", "--tmpfs", "/var/tmp"]
        # A program in PREFIX/bin may need libraries from the rest of PREFIX.
        prefixes = {str(path.parents[1]) for path in _programs().values()} - {"/"}
        python = pathlib.Path(sys.base_prefix)
        prefixes |= {str(python), str(python.resolve())}
        for path in (*SYSTEM, *sorted(prefixes), self.supplies.folder, *self.readable):
            words += ["--ro-bind-try", path, path]
        words += ["--bind", self.folder, INSIDE, "--chdir", INSIDE, "--remount-ro", "/"]
        return list(map(str, words))

    def _variables(self) -> dict[str, str]:
        return {
            "PATH": f"{INSIDE}/tools/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": f"{INSIDE}/user",
            "LANG": "C.UTF-8",
            "NODE_PATH": str(self.supplies.node_modules),
            "NODE_NO_WARNINGS": "1",
            "PIP_NO_INDEX": "1",
            "PIP_FIND_LINKS": str(self.supplies.wheels),
            "UV_FIND_LINKS": str(self.supplies.wheels),
            "UV_OFFLINE": "1",
            "UV_PYTHON_DOWNLOADS": "never",
            "UV_CACHE_DIR": f"{INSIDE}/uv-cache",
            "XDG_CONFIG_HOME": f"{INSIDE}/settings",
            "STAND_IN_UV": str(self.supplies.uv),
        }


def _programs() -> dict[str, pathlib.Path]:
    return {name: pathlib.Path(path).resolve() for name in PROGRAMS if (path := shutil.which(name))}


def _link_or_copy(source: str, destination: str) -> None:
    try:
        os.link(source, destination)
    except OSError:  # they are on different file systems
        shutil.copy2(source, destination)
