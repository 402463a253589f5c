"""Confines the current process: its folders, the kernel's restrictions and the guard, together."""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import re
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from fuzzfarm.harness.sandbox import (
    attempts,
    audit,
    denials,
    drivers,
    isolation,
    landlock,
    mounts,
    seccomp,
)
from fuzzfarm.harness.sandbox.copies import Copies
from fuzzfarm.harness.sandbox.denials import Denial, Peer
from fuzzfarm.harness.sandbox.folders import Folders
from fuzzfarm.harness.sandbox.guard import Guard
from fuzzfarm.harness.sandbox.policy import ATTEMPTS, COPIED, SHARED, Policy, Rules
from fuzzfarm.harness.sandbox.redirection import Redirection, Repeated, unredirected
from fuzzfarm.targets.support import connects
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.blocked_calls import Observer

DEVICES: Final = re.compile(r"null|zero|full|u?random|ptmx|pts|shm|net|dri|kfd|nvidia.*")
"""Entries of /dev that ordinary programs open for writing. `multiprocessing` keeps its locks in
`shm`, simulated networks use `net/tun`, and the last three are GPUs."""
_MONITORED: Final = "FUZZ_MONITORED"
"""The variable that shows a child which confines itself again that it has inherited a filter."""
_STARTING: Final = ("subprocess.Popen", "os.system", "os.exec", "os.posix_spawn", "os.spawn")


class Sandbox(Observer):
    """The confinement of this process, which begins with its construction and cannot be undone.

    The process must have one thread. `own` are the farm's folders that it has to write to.
    """

    def __init__(self, policy: Policy, own: Sequence[str]) -> None:
        self.policy = policy
        self.job = ""
        self.folder: pathlib.Path | None = None
        """The folder of the worker, once the code is loaded."""
        self.current_input: Callable[[], bytes | None] = lambda: None
        self.on_block: Callable[[], None] = lambda: None
        self.blocks = 0
        """The number of attempts that the guard has blocked."""
        self._recorded: set[tuple[str, str]] = set()
        allowed = Rules(policy.write, policy.protect)
        self._folders = Folders(policy, mirrored=not allowed.allows(policy.start))
        self.base = self._folders.base
        self._guard: Guard | None = None
        everywhere = "/" in policy.write
        rules = Rules(["/"]) if everywhere else self._restrict_files(own)
        is_monitored = False
        # A view replaces the guard's checks of files, so it relies on Landlock.
        is_rehearsed = bool(policy.rehearsal) and landlock.abi() >= landlock.MINIMUM_ABI
        if policy.is_monitored:
            # Without a mount namespace, `rules` may list more paths than one message can hold.
            short = Rules([*policy.write, policy.root, *map(os.path.realpath, own)], policy.protect)
            if is_rehearsed:
                is_monitored = seccomp.install(policy, rules, policy.rehearsal)
            else:
                is_monitored = seccomp.install(policy, short)
            connects.defer_signals()
            for name in ("chmod", "fchmod"):
                Repeated(os, name, {})
        if is_monitored:
            os.environ[_MONITORED] = "1"
        has_view = is_monitored and is_rehearsed
        self._folders.enter()
        folder = str(self._folders.copies_of(os.getpid()))
        self.copies = Copies(policy, rules, folder, self._folders.mirrored)
        self.redirects = not everywhere and not has_view
        if self.redirects:
            Redirection(self.copies)
        if not (everywhere and policy.network):
            self._guard = Guard(policy, rules, self._folders.original, self._report)
            self._guard.is_private = lambda path: bool(unredirected(self.copies.for_reading, path))
            self._guard.install(has_view=has_view)
            self._guard.connections.on_denial = self._add_denial
            if not is_monitored and not policy.network:
                drivers.install(self._guard.connections.check_driver)

    def require_isolation(self) -> None:
        """Raise MissingError if nothing would keep the user's program from the user's servers."""
        if self.policy.needs_monitor and _MONITORED not in os.environ:
            fix = "use Linux 5.19 or later, and allow seccomp notifications in containers"
            raise MissingError(
                "the sandbox cannot keep this program from the servers on this machine: "
                f"{fix if self.policy.kernel else 'unset FUZZ_SANDBOX'}; or, "
                "if the run may change or delete their data, "
                f"set {attempts.ALLOW_LOOPBACK} under [{attempts.TABLE}] in pyproject.toml"
            )

    def begin_worker(self) -> None:
        """Give this process, usually a fork, its own folders and private copies."""
        with self._unguarded():
            unredirected(self._folders.separate)
            if self._folders.is_fork:
                unredirected(self.copies.move_to, str(self._folders.copies_of(os.getpid())))
        self.copies.is_loading, self.copies.owns_scratch = False, self._folders.owns_scratch

    def end_worker(self, pid: int) -> None:
        """Remove the folders of a fork that has ended."""
        with self._unguarded():
            unredirected(self._folders.discard, pid)
            (self.base / f"group-{pid}").unlink(missing_ok=True)

    def forbid_programs(self) -> None:
        """Block the start of any program from now on, if this process is isolated."""
        if self._guard is not None and self.policy.is_isolated:
            deny = functools.partial(self._guard.deny, isolation.START, "a program")
            audit.listen(_STARTING, lambda _event, _arguments: deny())

    def cause_of(self, error: BaseException) -> str | None:
        """Return a line about the blocked call that may have caused an error, or None."""
        if self._guard is None:
            return None
        if shown := self._guard.explain(error):
            return shown
        if self.policy.is_isolated or self.policy.is_application:
            for denial in self._denials():
                if denial.may_cause(error):
                    return self._described(denial)
        return self.blocked_at_start()

    def is_shown_in(self, error: BaseException) -> bool:
        """Return whether an error for which `cause_of` has a line shows that cause itself."""
        is_explained = self._guard is not None and self._guard.explain(error) is not None
        return is_explained or denials.is_connection_error(error)

    def blocked_at_start(self) -> str | None:
        """Return a line about a server that the application was denied at its start, or None.

        For a server under test, any earlier denial counts, because it may not try again.
        """
        if not (self.policy.is_application or self.policy.has_servers):
            return None
        folders = filter(None, (self.base, self.folder))
        return self._first_local(it for folder in folders for it in denials.read(folder, None))

    def blocked_server(self) -> str | None:
        """Return a line about a server on this machine that the running input lacked, or None."""
        return self._first_local(self._denials()) or self.blocked_at_start()

    def end_start(self) -> None:
        """Note that the calls so far belonged to the application's start-up, not to an input."""
        if self.folder is not None and (data := self.current_input()) is not None:
            denials.move_to_start(self.folder, data)

    def original(self, path: str) -> str:
        """Return the real path that a private copy or a path in a scratch folder stands for."""
        return self._folders.original(self.copies.original(path))

    def run_unwatched(self, function: Callable[[], int]) -> int:
        """Call the farm's own code without the checks in Python. The kernel's rules still apply."""
        with self._unguarded():
            return unredirected(function)

    def _add_denial(self, denial: Denial) -> None:
        denials.add(self.folder or self.base, self.current_input(), denial)

    def _denials(self) -> list[Denial]:
        folder = self.folder or self.base
        # Some searches fail in most executions, and reading the input would slow them down.
        return denials.read(folder, self.current_input()) if denials.exist(folder) else []

    def _first_local(self, found: Iterable[Denial]) -> str | None:
        return next((self._described(it) for it in found if it.peer is Peer.LOCAL), None)

    def _described(self, denial: Denial) -> str:
        """Record a denial as a blocked attempt, now that it matters, and return a line about it."""
        setting, resource = denial.setting, denial.resource
        if denial.peer is Peer.ABSENT:
            resource += " (where no server seems to run)"
        self._record(attempts.CONNECT, resource, setting, "")
        policy = self.policy
        fix = attempts.remedy(
            setting, is_application=policy.is_application, has_option=policy.has_isolating_option
        )
        return f"{attempts.BLOCKED} {attempts.CONNECT} {resource}; {fix}"

    def _unguarded(self) -> contextlib.AbstractContextManager[None]:
        return contextlib.nullcontext() if self._guard is None else self._guard.suspended()

    def _restrict_files(self, own: Iterable[str]) -> Rules:
        """Let the kernel enforce the rules if it can, and return the rules that are in effect."""
        policy = self.policy
        shared = [f"{policy.root}/{name}" for name in (SHARED, ATTEMPTS, COPIED)]
        ours = [os.path.realpath(path) for path in (str(self.base), *shared, *_devices(), *own)]
        rules = Rules([*policy.write, *ours], policy.protect)
        if not policy.kernel or landlock.abi() < landlock.MINIMUM_ABI:
            return rules
        if not mounts.protect_holes(rules):
            rules = Rules(landlock.without_holes(rules))
        landlock.restrict(rules.writable(), is_isolated=policy.is_isolated)
        return rules

    def _report(self, action: str, resource: str, setting: str, scope: str) -> None:
        # Libraries try to cache bytecode next to their sources, and work fine if that fails.
        if "__pycache__" in resource.split("/"):
            return
        self.blocks += 1
        self.on_block()
        self._record(action, resource, setting, scope)

    def _record(self, action: str, resource: str, setting: str, scope: str) -> None:
        is_application = self.policy.is_application
        if action == attempts.CONNECT:
            scope = attempts.scope_of_connection(resource, setting, is_application=is_application)
        if (action, scope) not in self._recorded and len(self._recorded) < attempts.MAX_PER_JOB:
            self._recorded.add((action, scope))
            data = self.current_input()
            attempt = attempts.Attempt(self.job, action, resource, setting, data, is_application)
            attempts.record(self.policy.root, attempt, scope)


def _devices() -> list[str]:
    return [str(path) for path in pathlib.Path("/dev").glob("*") if DEVICES.fullmatch(path.name)]
