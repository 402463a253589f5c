"""The Python-level guard: an audit hook that blocks and reports what the policy forbids.

It is the only protection on kernels without Landlock. On others it still comes first, because the
kernel does not report what it denies. A call that would fail without the sandbox is let through, so
that it raises its usual error.
"""

from __future__ import annotations

import contextlib
import errno
import os
import posix
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.harness.sandbox import advice, audit, isolation, mounts
from fuzzfarm.harness.sandbox.attempts import ALLOW_LOOPBACK, BLOCKED, remedy
from fuzzfarm.harness.sandbox.connections import Connections
from fuzzfarm.harness.sandbox.denials import chain_of
from fuzzfarm.harness.sandbox.policy import Policy, Rules
from fuzzfarm.harness.sandbox.redirection import WRITING, database_of
from fuzzfarm.targets.support import platform
from fuzzfarm.targets.support.data_files import MAX_COPIED_BYTES
from fuzzfarm.targets.support.unpatched import Patches

_SQLITE_DENIALS: Final = ("SQLITE_READONLY", "SQLITE_CANTOPEN")
_REHEARSED: Final = (
    "open",
    "os.truncate",
    "os.mkdir",
    "os.rename",
    "os.remove",
    "os.rmdir",
    "shutil.rmtree",
    "sqlite3.connect",
)
_SENDING: Final = ("socket.connect", "socket.sendto", "socket.sendmsg")
_UNNAMED: Final = platform.host.UNNAMED_FILE
_FILE, _FOLDER, _OTHER = range(3)
"""The scope of the setting that would allow an attempt: a file, a new folder, or a wider one."""

Report = Callable[[str, str, str, str], None]
"""A function that takes the action, the resource, the setting and the scope of a blocked
attempt."""


class Guard:
    """An audit hook that enforces the rules. `original` maps a mirrored path to the real one."""

    def __init__(
        self, policy: Policy, rules: Rules, original: Callable[[str], str], report: Report
    ) -> None:
        self.rules = rules
        self._policy = policy
        self._original = original
        self._report = report
        self.connections = Connections(policy, self._reported)
        self._root = os.getpid()
        self._active = True
        self._has_blocked = False
        self.is_private: Callable[[str], bool] = lambda _: False
        self._database: str | None = None
        """The last SQLite database that was opened in a protected folder."""

    def install(self, *, has_view: bool = False) -> None:
        """Check all audit events from now on, except those that a rehearsal's view takes over."""
        checks: dict[str, Callable[..., None]] = {
            "open": self._open,
            "os.truncate": lambda path, _size: self._open(path, "w", os.O_WRONLY),
            "os.mkdir": lambda path, _mode, folder: self._create(path, folder, _FOLDER),
            "os.symlink": lambda _source, path, folder: self._create(path, folder, _OTHER),
            "os.link": self._link,
            "os.rename": self._rename,
            "os.remove": self._remove,
            "os.rmdir": self._remove_folder,
            "shutil.rmtree": self._remove_tree,
            **dict.fromkeys(("os.chmod", "os.chown", "os.utime"), self._change),
            **dict.fromkeys(("os.setxattr", "os.removexattr"), self._change_attribute),
            "sqlite3.connect": self._open_database,
            "socket.bind": self._bind,
        }
        for event in _REHEARSED if has_view else ():
            del checks[event]
        if not self._policy.network:
            checks |= dict.fromkeys(_SENDING, self.connections.check_socket)
            checks |= dict.fromkeys(
                ("socket.getaddrinfo", "socket.gethostbyname"), self.connections.check_look_up
            )
        if self._policy.is_isolated:
            checks |= dict.fromkeys(("os.kill", "os.killpg"), self._signal)

        def hook(event: str, arguments: tuple[Any, ...]) -> None:
            if self._active:
                try:
                    with Patches():  # a test may have replaced the functions that resolve paths
                        checks[event](*arguments)
                except (OSError, ValueError, TypeError) as error:
                    # Other errors come from a malformed argument, which the call rejects itself.
                    if BLOCKED in str(error) or isinstance(error, ConnectionRefusedError):
                        raise

        audit.listen(checks, hook)

    @contextlib.contextmanager
    def suspended(self) -> Iterator[None]:
        """Disable the guard within this context, so that the farm's own code can remove mirrored
        folders.
        """
        self._active = False
        try:
            yield
        finally:
            self._active = True

    def explain(self, error: BaseException) -> str | None:
        """Return a line that describes the blocked attempt that caused this error, or None."""
        if not self._has_blocked and self._database is None:
            return None
        for link in chain_of(error):
            code = getattr(link, "sqlite_errorname", None)
            texts = link.args
            if self._database and isinstance(code, str) and code.startswith(_SQLITE_DENIALS):
                # SQLite writes in native code, and needs the whole folder for its journal.
                kind = _OTHER if self._is_large(self._database) else _FILE
                texts = self._denial("write to", self._database, kind).args
            for text in texts:
                if isinstance(text, str) and BLOCKED in text:
                    return text[text.index(BLOCKED) :].partition("\n")[0]
        return None

    # Files

    def _open(self, path: Any, mode: str | None, flags: int) -> None:
        if not flags & WRITING or isinstance(path, int):
            return
        # The event of os.open lacks the dir_fd argument, so only Landlock can judge such a call.
        if mode is None and not os.path.isabs(path) and _caller_uses_dir_fd():
            return
        real = _resolve(path, follow=not flags & (os.O_NOFOLLOW | os.O_EXCL))
        if self._allows(real) or platform.host.names_descriptor(real):
            return
        if _UNNAMED and flags & _UNNAMED == _UNNAMED:
            self._deny_entry("create", f"{real}/(temporary file)", _OTHER)
        elif not os.path.lexists(real):
            if flags & os.O_CREAT:
                self._deny_entry("create", real, _FILE)
        elif not flags & os.O_EXCL and not os.path.isdir(real) and _is_writable(real):
            raise self._denial("write to", real, _FILE)

    def _create(self, path: Any, folder: int | None = None, kind: int = _FILE) -> None:
        real = _resolve(path, folder, follow=False)
        if not self._allows(real) and not os.path.lexists(real):
            self._deny_entry("create", real, kind)

    def _remove(self, path: Any, folder: int | None = None, action: str = "delete") -> None:
        real = _resolve(path, folder, follow=False)
        if not self._allows(real) and os.path.lexists(real):
            is_file = os.path.isfile(real) and action != "link to"
            self._deny_entry(action, real, _FILE if is_file else _OTHER)

    def _remove_folder(self, path: Any, folder: int | None = None) -> None:
        # `os.removedirs` climbs until a folder is not empty. `os.listdir` would hide deleted files.
        real = _resolve(path, folder, follow=False)
        if not self._allows(real) and not (posix.access(real, os.R_OK) and posix.listdir(real)):
            self._remove(path, folder)

    def _remove_tree(self, path: Any, folder: int | None = None) -> None:
        if not self.is_private(os.fsdecode(path)):
            self._remove(path, folder)

    def _rename(self, source: Any, path: Any, source_folder: int, folder: int) -> None:
        if os.path.lexists(_resolve(source, source_folder, follow=False)):
            self._remove(source, source_folder, "move")
            self._remove(path, folder, "replace")
            self._create(path, folder)

    def _link(self, source: Any, path: Any, source_folder: int, folder: int) -> None:
        """Check a hard link, through which the source could be written."""
        self._remove(_resolve(source, source_folder, follow=True), None, "link to")
        self._create(path, folder, _OTHER)

    def _change(self, path: Any, *arguments: Any) -> None:
        real = _resolve(path, arguments[-1], follow=True)
        if not self._allows(real) and os.geteuid() in (0, os.stat(real).st_uid):
            raise self._denial(
                "change the attributes of", real, _OTHER if os.path.isdir(real) else _FILE
            )

    def _change_attribute(self, path: Any, *_arguments: Any) -> None:
        self._change(path, None)

    def _bind(self, _socket: object, address: Any) -> None:
        if isinstance(address, str | bytes) and os.fsencode(address)[:1].strip(b"\0"):
            self._create(address, None, _OTHER)

    def _open_database(self, database: Any) -> None:
        name, options = database_of(os.fsdecode(database))
        if not name or "mode=ro" in options:
            return
        real = _resolve(name, follow=True)
        self._create(real)
        if not self._allows(os.path.dirname(real)) and _is_writable(real):
            self._database = real  # SQLite falls back to reading, which may be all that it needs

    def _is_large(self, database: str) -> bool:
        """Return whether a database is too large for the copy that an allowed one gets."""
        return os.path.exists(database) and os.path.getsize(database) > MAX_COPIED_BYTES

    def _allows(self, real: str) -> bool:
        return self.rules.allows(self._original(real))

    def _deny_entry(self, action: str, real: str, kind: int) -> None:
        if _is_writable(os.path.dirname(real)):
            raise self._denial(action, real, kind)

    def _denial(self, action: str, real: str, kind: int) -> OSError:
        """Report a blocked attempt and return the error to raise."""
        path, setting = self._original(real), ""
        if kind != _OTHER:
            setting = advice.setting_for(
                path,
                self._policy.project,
                is_folder=kind == _FOLDER,
                is_fixed=advice.is_in_calling_code,
            )
        text = self._reported(action, path, setting, os.path.dirname(path))
        return PermissionError(errno.EACCES, text)

    # Processes

    def _signal(self, pid: int, number: int) -> None:
        if number and not isolation.may_signal(self._root, pid):
            self.deny(isolation.SIGNAL, "another process")

    def deny(self, action: str, resource: str) -> None:
        """Report an attempt that isolation forbids, and raise PermissionError."""
        raise PermissionError(errno.EACCES, self._reported(action, resource, ALLOW_LOOPBACK))

    def _reported(self, action: str, resource: str, setting: str, scope: str = "") -> str:
        self._has_blocked = True
        self._report(action, resource, setting, scope)
        policy = self._policy
        fix = remedy(
            setting, is_application=policy.is_application, has_option=policy.has_isolating_option
        )
        return f"{BLOCKED} {action} {resource}; {fix}"


def _resolve(path: Any, folder: int | None = None, *, follow: bool) -> str:
    """Return the absolute path that a call refers to.

    With `follow`, also resolve a final symbolic link.
    """
    name: str = platform.host.path_of(path) if isinstance(path, int) else os.fsdecode(path)
    if not name or "\0" in name:
        raise ValueError("not a path")
    if folder is not None and folder >= 0:
        name = os.path.join(platform.host.path_of(folder), name)
    head, tail = os.path.split(name.rstrip("/") or "/")
    # Strictly, as the kernel does: `missing/../x` is an error and not another name of `x`.
    real = os.path.join(os.path.realpath(head, strict=True), tail)
    if tail in (".", "..") or (follow and os.path.islink(real)):
        return os.path.realpath(real)
    return real


def _is_writable(path: str) -> bool:
    """Return whether this user could write to the path without the sandbox."""
    return os.access(path, os.W_OK) or mounts.is_read_only(path)


def _caller_uses_dir_fd() -> bool:
    """Return whether the function that raised the audit event names the argument `dir_fd`."""
    frame: Any = sys._getframe()
    while frame is not None and frame.f_globals.get("__name__") in (__name__, audit.__name__):
        frame = frame.f_back
    constants = audit.caller_of(frame).f_code.co_consts if frame is not None else ()
    return any(isinstance(names, tuple) and "dir_fd" in names for names in constants)
