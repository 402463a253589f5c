"""The Python-level guard: an audit hook that blocks and reports what the policy forbids.

It is the only protection on kernels without Landlock. On others it still comes first, because the
kernel does not report what it denies. A call that would fail without the sandbox is let through, so
that it raises its usual error.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
import socket
import sys
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.harness.sandbox import addresses, audit, mounts
from fuzzfarm.harness.sandbox.attempts import ALLOW_NETWORK, BLOCKED, CONNECT, remedy
from fuzzfarm.harness.sandbox.policy import Policy, Rules, is_within
from fuzzfarm.targets.support import private_networks
from fuzzfarm.targets.support.unpatched import Patches

_WRITING: Final = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
_SQLITE_DENIALS: Final = ("SQLITE_READONLY", "SQLITE_CANTOPEN")
_MAX_CHAIN: Final = 50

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
        self._network = private_networks.identity()
        self._active = True
        self._has_blocked = False
        self._database: str | None = None
        """The last SQLite database that was opened in a protected folder."""

    def install(self) -> None:
        """Check all audit events of this process from now on."""
        checks: dict[str, Callable[..., None]] = {
            "open": self._open,
            "os.truncate": lambda path, _size: self._open(path, "w", os.O_WRONLY),
            "os.mkdir": lambda path, _mode, folder: self._create(path, folder),
            "os.symlink": lambda _source, path, folder: self._create(path, folder),
            "os.link": self._link,
            "os.rename": self._rename,
            **dict.fromkeys(("os.remove", "os.rmdir", "shutil.rmtree"), self._remove),
            **dict.fromkeys(("os.chmod", "os.chown", "os.utime"), self._change),
            **dict.fromkeys(("os.setxattr", "os.removexattr"), self._change_attribute),
            "sqlite3.connect": self._open_database,
            "socket.bind": self._bind,
        }
        if not self._policy.network:
            checks |= dict.fromkeys(
                ("socket.connect", "socket.sendto", "socket.sendmsg"), self._send
            )
            checks |= dict.fromkeys(("socket.getaddrinfo", "socket.gethostbyname"), self._look_up)

        def hook(event: str, arguments: tuple[Any, ...]) -> None:
            if self._active:
                try:
                    with Patches():  # a test may have replaced the functions that resolve paths
                        checks[event](*arguments)
                except (OSError, ValueError, TypeError) as error:
                    # Other errors come from a malformed argument, which the call rejects itself.
                    if BLOCKED in str(error):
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
        for link in _chain(error):
            code = getattr(link, "sqlite_errorname", None)
            texts = link.args
            if self._database and isinstance(code, str) and code.startswith(_SQLITE_DENIALS):
                # SQLite writes in native code, and needs the whole folder for its journal.
                texts = self._denial("write to", self._database, is_entry=True).args
            for text in texts:
                if isinstance(text, str) and BLOCKED in text:
                    return text[text.index(BLOCKED) :].partition("\n")[0]
        return None

    # Files

    def _open(self, path: Any, mode: str | None, flags: int) -> None:
        if not flags & _WRITING or isinstance(path, int):
            return
        # The event of os.open lacks the dir_fd argument, so only Landlock can judge such a call.
        if mode is None and not os.path.isabs(path) and _caller_uses_dir_fd():
            return
        real = _resolve(path, follow=not flags & (os.O_NOFOLLOW | os.O_EXCL))
        if self._allows(real) or real.startswith((f"/proc/{os.getpid()}/fd/", "/memfd:")):
            return
        if flags & os.O_TMPFILE == os.O_TMPFILE:
            self._deny_entry("create", f"{real}/(temporary file)")
        elif not os.path.lexists(real):
            if flags & os.O_CREAT:
                self._deny_entry("create", real)
        elif not flags & os.O_EXCL and not os.path.isdir(real) and _is_writable(real):
            raise self._denial("write to", real, is_entry=False)

    def _create(self, path: Any, folder: int | None = None) -> None:
        real = _resolve(path, folder, follow=False)
        if not self._allows(real) and not os.path.lexists(real):
            self._deny_entry("create", real)

    def _remove(self, path: Any, folder: int | None = None, action: str = "delete") -> None:
        real = _resolve(path, folder, follow=False)
        if not self._allows(real) and os.path.lexists(real):
            self._deny_entry(action, real)

    def _rename(self, source: Any, path: Any, source_folder: int, folder: int) -> None:
        if os.path.lexists(_resolve(source, source_folder, follow=False)):
            self._remove(source, source_folder, "move")
            self._remove(path, folder, "replace")
            self._create(path, folder)

    def _link(self, source: Any, path: Any, source_folder: int, folder: int) -> None:
        """Check a hard link, through which the source could be written."""
        self._remove(_resolve(source, source_folder, follow=True), None, "link to")
        self._create(path, folder)

    def _change(self, path: Any, *arguments: Any) -> None:
        real = _resolve(path, arguments[-1], follow=True)
        if not self._allows(real) and os.geteuid() in (0, os.stat(real).st_uid):
            raise self._denial("change the attributes of", real, is_entry=False)

    def _change_attribute(self, path: Any, *_arguments: Any) -> None:
        self._change(path, None)

    def _bind(self, _socket: object, address: Any) -> None:
        if isinstance(address, str | bytes) and os.fsencode(address)[:1].strip(b"\0"):
            self._create(address)

    def _open_database(self, database: Any) -> None:
        name, options = os.fsdecode(database), ""
        if name.startswith("file:"):
            parts = urllib.parse.urlsplit(name)
            name, options = urllib.parse.unquote(parts.path), parts.query
        if name in ("", ":memory:") or "mode=ro" in options or "mode=memory" in options:
            return
        real = _resolve(name, follow=True)
        self._create(real)
        if not self._allows(real) and _is_writable(real):
            self._database = real  # SQLite falls back to reading, which may be all that it needs

    def _allows(self, real: str) -> bool:
        return self.rules.allows(self._original(real))

    def _deny_entry(self, action: str, real: str) -> None:
        if _is_writable(os.path.dirname(real)):
            raise self._denial(action, real, is_entry=True)

    def _denial(self, action: str, real: str, *, is_entry: bool) -> OSError:
        """Report a blocked attempt and return the error to raise.

        `is_entry` means that the action also changes the containing folder.
        """
        path = self._original(real)
        folder = os.path.dirname(path)
        allowed = folder if is_entry else path
        if is_within(allowed, self._policy.project):
            allowed = os.path.relpath(allowed, self._policy.project)
        setting = f"write = [{json.dumps(allowed, ensure_ascii=False)}]"
        text = self._reported(action, path, setting, folder)
        return PermissionError(errno.EACCES, text)

    # Network

    def _send(self, sender: socket.socket, address: Any) -> None:
        if address is None or sender.family not in (socket.AF_INET, socket.AF_INET6):
            return
        host = _text(address[0])
        is_node = addresses.is_private_peer(host, sender.fileno(), self._network)
        if not is_node and not addresses.leads_to_loopback(host):
            resource = addresses.shown(host, address[1])
            raise PermissionError(errno.EACCES, self._reported(CONNECT, resource, ALLOW_NETWORK))

    def _look_up(self, name: Any, *arguments: Any) -> None:
        """Check a host name lookup, which would send the name to a name server."""
        host = _text(name or "")
        if addresses.packed_address(host) is None and not addresses.is_local_name(host):
            resource = addresses.shown(host, arguments[0]) if arguments and arguments[0] else host
            raise socket.gaierror(socket.EAI_FAIL, self._reported(CONNECT, resource, ALLOW_NETWORK))

    def _reported(self, action: str, resource: str, setting: str, scope: str = "") -> str:
        self._has_blocked = True
        self._report(action, resource, setting, scope)
        return f"{BLOCKED} {action} {resource}; {remedy(setting)}"


def _resolve(path: Any, folder: int | None = None, *, follow: bool) -> str:
    """Return the absolute path that a call refers to.

    With `follow`, also resolve a final symbolic link.
    """
    name: str = f"/proc/self/fd/{path}" if isinstance(path, int) else os.fsdecode(path)
    if not name or "\0" in name:
        raise ValueError("not a path")
    if folder is not None and folder >= 0:
        name = os.path.join(f"/proc/self/fd/{folder}", name)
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
    constants = frame.f_code.co_consts if frame is not None else ()
    return any(isinstance(names, tuple) and "dir_fd" in names for names in constants)


def _text(host: Any) -> str:
    return host if isinstance(host, str) else bytes(host).decode("ascii", "backslashreplace")


def _chain(error: BaseException) -> Iterator[BaseException]:
    """Yield an error, its causes and contexts, and the members of groups."""
    links = [error]
    for link in links:
        yield link
        members = link.exceptions if isinstance(link, BaseExceptionGroup) else ()
        if len(links) < _MAX_CHAIN:
            links += [it for it in (link.__cause__, link.__context__, *members) if it is not None]
