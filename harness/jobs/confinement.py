"""The supervisor's side of the sandbox: the command's temporary folder, and blocked attempts.

A command has one such folder. It is created for the first sandboxed child and removed when the
command ends.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import pathlib
from collections.abc import Iterator
from typing import TYPE_CHECKING

from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.sandbox import advice, attempts, denials, folders, policy
from fuzzfarm.harness.sandbox.attempts import BLOCKED, CONNECT, Attempt
from fuzzfarm.harness.sandbox.denials import Denial, Peer
from fuzzfarm.harness.sandbox.policy import ATTEMPTS, COPIED, SHARED, USED
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.support.temporary_folders import own_folder

if TYPE_CHECKING:
    from fuzzfarm.harness.sandbox.rehearsal import PrivateView, Write
    from fuzzfarm.harness.sandbox.seccomp import Client

PREFIX = "fuzzfarm-sandbox-"

RECORDER = "recorder"
"""The job of the process that records tests. The recording itself names its blocked attempts."""


class _Command:
    """The sandboxes of this command."""

    def __init__(self) -> None:
        self.root = own_folder(PREFIX)
        for name in (SHARED, ATTEMPTS, COPIED):
            (self.root / name).mkdir()
        self.unread = attempts.Unread(str(self.root))
        self.views: dict[str, PrivateView] = {}
        self.blocked_servers: dict[str, Denial] = {}
        """The first local server that was denied to a server under test, by job."""
        self._monitors = False
        self._denied_groups: set[int] = set()

    def monitor_connections(self) -> None:
        """Start approving the connections of children, unless that has begun already."""
        from fuzzfarm.harness.sandbox.seccomp import Monitor  # many commands never need it

        if not self._monitors:
            self._monitors = True
            with contextlib.suppress(OSError):  # children then rely on their Python-level guard
                closed = permissions.closed_addresses()
                monitor = Monitor(str(self.root), self._record_connection, closed)
                monitor.views = self.views

    def _worker_of(self, pid: int) -> tuple[str, str]:
        """Return the job and the folder of the worker that a process belongs to, if any."""
        # A server has a process group of its own, so its worker is among its ancestors.
        workers = (attempts.worker_of(str(self.root), above) for above in _groups_above(pid))
        return next((worker for worker in workers if worker[0]), ("", ""))

    def _record_connection(
        self, client: Client, pid: int, denial: Denial, expects_reply: bool
    ) -> None:
        """Record a connection attempt by native code or a subprocess, which waits meanwhile."""
        if denial.peer is Peer.ABSENT and client.has_servers:
            return  # a server that has died is the subject's failure, and no excuse for one
        group = os.getpgid(pid)
        is_judged = client.is_isolated or client.is_application
        if group in self._denied_groups and not is_judged:
            return
        self._denied_groups.add(group)
        root = str(self.root)
        job, folder = self._worker_of(pid)
        data = last_input.read(pathlib.Path(folder)) if folder else None
        is_lasting = client.has_servers and denial.peer is Peer.LOCAL
        if is_lasting:
            self.blocked_servers.setdefault(job, denial)
        if is_judged and expects_reply:
            own = pathlib.Path(folder or folders.of_process(root, client.pid))
            denials.add(own, None if is_lasting else data, denial)
        if denial.peer is not Peer.ABSENT:  # the worker reports that one if a failure follows
            resource = denial.resource
            setting = denial.setting
            is_application = client.is_application
            scope = attempts.scope_of_connection(resource, setting, is_application=is_application)
            attempt = Attempt(job, CONNECT, resource, setting, data, is_application)
            attempts.record(root, attempt, scope)


def _groups_above(pid: int) -> Iterator[int]:
    """Yield the process groups of a process and its ancestors."""
    while stat := host.status(pid):
        yield stat.group
        pid = stat.parent


_command = functools.cache(_Command)


@contextlib.contextmanager
def relaxed(*, is_off: bool = False, has_consent: bool = False) -> Iterator[None]:
    """Apply `--no-sandbox` and `--yes` inside the block, also to the commands that it starts."""
    variables = {permissions.VARIABLE: permissions.OFF} if is_off else {}
    if has_consent:
        variables[permissions.CONSENT] = "yes"
    before = {name: os.environ.get(name, "") for name in variables}
    os.environ.update(variables)
    try:
        yield
    finally:
        os.environ.update(before)


def sandbox_of(
    selected: Selected,
    home: pathlib.Path | None,
    *,
    confines_tests: bool = False,
    is_unchosen: bool = False,
) -> str:
    """Return the value of `Spec.sandbox` for a check; raise FarmError for malformed settings."""
    if permissions.mode() == permissions.OFF and not is_unchosen:
        return ""
    rules = permissions.policy_of(
        selected, home, _command().root, confines_tests=confines_tests, is_unchosen=is_unchosen
    )
    if rules.is_monitored:
        _command().monitor_connections()
    return rules.to_json()


def isolated(sandbox: str) -> str:
    """Return a value of `Spec.sandbox` with isolation, unless the project turns that off."""
    if not sandbox or permissions.project().settings.lifts_isolation:
        return sandbox
    return dataclasses.replace(policy.from_json(sandbox), is_isolated=True).to_json()


def restricts_files(sandbox: str) -> bool:
    """Return whether a value of `Spec.sandbox` protects any files."""
    return bool(sandbox) and "/" not in policy.from_json(sandbox).write


class Rehearsal:
    """A variant of a sandbox in which forbidden writes succeed on private copies."""

    def __init__(self, sandbox: str) -> None:
        from fuzzfarm.harness.sandbox.rehearsal import PrivateView  # few commands need it

        self._folder = _command().root / SHARED / f"view-{os.urandom(4).hex()}"
        self._policy = dataclasses.replace(policy.from_json(sandbox), rehearsal=str(self._folder))
        self.sandbox = self._policy.to_json()
        self.view = _command().views[str(self._folder)] = PrivateView(str(self._folder))
        if self._policy.is_monitored:
            _command().monitor_connections()

    @property
    def has_written(self) -> bool:
        """Whether the code has changed a protected file."""
        return bool(self.view.writes) or (self._folder / USED).exists()

    def has_passed_a_block(self) -> bool:
        """Return whether the code has changed a file that it usually gets no copy of."""
        return bool(self._blocked_writes())

    def report(self, job: str, data: bytes) -> str:
        """Record the first attempt that the usual sandbox blocks, and return a line about it."""
        for action, path, is_folder in self._blocked_writes() or self.view.writes:
            setting = ""
            # Outside of Python, journals, deletions and renames would need the whole folder.
            names = {write.path for write in self.view.writes}
            has_journal = not names.isdisjoint((f"{path}-journal", f"{path}-wal"))
            if action in ("create", "write to") and not has_journal:
                setting = advice.setting_for(path, self._policy.project, is_folder=is_folder)
            attempt = Attempt(job, action, path, setting, data)
            attempts.record(self._policy.root, attempt, str(pathlib.Path(path).parent))
            return f"{BLOCKED} {action} {path}; {attempts.remedy(setting)}"
        return f"{BLOCKED} {'connect' if self.view.has_denied_connection else 'change a file'}"

    def close(self) -> None:
        """Remove the private copies."""
        _command().views.pop(str(self._folder), None)
        remove_tree(self._folder)

    def _blocked_writes(self) -> list[Write]:
        copied = tuple(f"{self._policy.project}/{name}" for name in copied_files())
        return [
            write
            for write in self.view.writes
            if not write.path.startswith(copied)
            and not any(policy.is_within(path, write.path) for path in copied)
        ]


def remove_folders(pid: int) -> None:
    """Remove the scratch and temporary folders of a child process that has ended."""
    if _command.cache_info().currsize:
        remove_tree(folders.of_process(str(_command().root), pid))


def new_attempts() -> list[Attempt]:
    """Return the attempts that no earlier call has returned."""
    if not _command.cache_info().currsize:
        return []
    return [attempt for attempt in _command().unread.take() if attempt.job != RECORDER]


def blocked_server(job: str) -> Denial | None:
    """Return the first connection to a local server that was denied to a job's own server."""
    return _command().blocked_servers.get(job) if _command.cache_info().currsize else None


def discard_attempts() -> None:
    """Drop the attempts so far, because jobs are going to repeat and report them."""
    if _command.cache_info().currsize:
        list(_command().unread.take())


def copied_files() -> list[str]:
    """Return the files whose writes went to private copies."""
    return attempts.copied_files(str(_command().root)) if _command.cache_info().currsize else []
