"""The supervisor's side of the sandbox: the command's temporary folder, and blocked attempts.

A command has one such folder. It is created for the first sandboxed child and removed when the
command ends.
"""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
from collections.abc import Iterator

from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.protocol import last_input
from fuzzfarm.harness.sandbox import attempts, folders
from fuzzfarm.harness.sandbox.attempts import ALLOW_NETWORK, CONNECT, Attempt
from fuzzfarm.harness.sandbox.policy import ATTEMPTS, SHARED
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.support.temporary_folders import own_folder

PREFIX = "fuzzfarm-sandbox-"


class _Command:
    """The sandboxes of this command."""

    def __init__(self) -> None:
        self.root = own_folder(PREFIX)
        for name in (SHARED, ATTEMPTS):
            (self.root / name).mkdir()
        self.unread = attempts.Unread(str(self.root))
        self._monitors = False
        self._denied_groups: set[int] = set()

    def monitor_connections(self) -> None:
        """Start approving the connections of children, unless that has begun already."""
        from fuzzfarm.harness.sandbox.seccomp import Monitor  # many commands never need it

        if not self._monitors:
            self._monitors = True
            with contextlib.suppress(OSError):  # children then rely on their Python-level guard
                Monitor(str(self.root), self._record_connection, permissions.closed_addresses())

    def _record_connection(self, pid: int, address: str) -> None:
        """Record a connection attempt by native code or a subprocess, which is suspended
        meanwhile."""
        group = os.getpgid(pid)
        if group not in self._denied_groups:
            self._denied_groups.add(group)
            # A server has a process group of its own, so its worker is among its ancestors.
            workers = (attempts.worker_of(str(self.root), it) for it in _groups_above(pid))
            job, folder = next((it for it in workers if it[0]), ("", ""))
            data = last_input.read(pathlib.Path(folder)) if folder else None
            attempts.record(str(self.root), Attempt(job, CONNECT, address, ALLOW_NETWORK, data))


def _groups_above(pid: int) -> Iterator[int]:
    """Yield the process groups of a process and its ancestors."""
    from fuzzfarm.targets.toolkit.processes.guardian import status  # few commands need it

    while fields := status(str(pid)):
        yield int(fields[2])
        pid = int(fields[1])


_command = functools.cache(_Command)


@contextlib.contextmanager
def disabled() -> Iterator[None]:
    """Disable the sandbox inside the block, for this process and the commands that it starts."""
    before = os.environ.get(permissions.VARIABLE, "")
    os.environ[permissions.VARIABLE] = permissions.OFF
    try:
        yield
    finally:
        os.environ[permissions.VARIABLE] = before


def sandbox_of(selected: Selected, home: pathlib.Path | None) -> str:
    """Return the value of `Spec.sandbox` for a check; raise FarmError for malformed settings."""
    if permissions.mode() == permissions.OFF:
        return ""
    policy = permissions.policy_of(selected, home, _command().root)
    if policy.is_monitored:
        _command().monitor_connections()
    return policy.to_json()


def remove_folders(pid: int) -> None:
    """Remove the scratch and temporary folders of a child process that has ended."""
    if _command.cache_info().currsize:
        remove_tree(folders.of_process(str(_command().root), pid))


def new_attempts() -> list[Attempt]:
    """Return the blocked attempts that no earlier call has returned."""
    return list(_command().unread.take()) if _command.cache_info().currsize else []
