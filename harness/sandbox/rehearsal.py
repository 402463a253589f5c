"""A writable view of the file system, for replays that ask whether the sandbox caused a failure.

A seccomp filter passes the file calls of a replay and its descendants to the supervisor, which
carries out the forbidden ones on private copies. That needs no namespace, and covers every
language. Landlock stays on, so any call that is not handled here is still denied.
"""

from __future__ import annotations

import ctypes
import errno
import os
import shutil
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.sandbox import libc
from fuzzfarm.harness.sandbox.overlay import Overlay
from fuzzfarm.harness.sandbox.policy import Rules, is_within

MAX_WRITES: Final = 100
"""The number of changed paths that are remembered for the report."""
HERE: Final = -100
_WRITING: Final = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
_PATH_BYTES: Final = 4096
_STATX_BYTES: Final = 256


class _Calls(NamedTuple):
    """The system calls of an architecture, by number."""

    at: dict[int, str]
    """The calls that take a folder's descriptor before each path."""
    plain: dict[int, str]
    newfstatat: int
    statx: int
    stat_bytes: int


_CALLS: Final = {
    "x86_64": _Calls(
        {257: "open", 262: "stat", 332: "statx", 269: "access", 439: "access", 258: "mkdir"}
        | {263: "remove", 264: "rename", 316: "rename", 267: "readlink"}
        | dict.fromkeys((268, 260, 280), "change"),
        {2: "open", 85: "creat", 4: "stat", 6: "stat", 21: "access", 83: "mkdir", 87: "remove"}
        | {84: "remove", 82: "rename", 76: "truncate", 89: "readlink", 90: "change", 92: "change"},
        262,
        332,
        144,
    ),
    "aarch64": _Calls(
        {56: "open", 79: "stat", 291: "statx", 48: "access", 439: "access", 34: "mkdir"}
        | {35: "remove", 38: "rename", 276: "rename", 78: "readlink"}
        | dict.fromkeys((53, 54, 88), "change"),
        {45: "truncate"},
        79,
        291,
        128,
    ),
}.get(os.uname().machine, _Calls({}, {}, 0, 0, 0))
CALLS: Final = (*_CALLS.at, *_CALLS.plain)


class Opened(NamedTuple):
    """A file that the supervisor has opened for a process, and the flags of the call."""

    descriptor: int
    flags: int


class Write(NamedTuple):
    """A change that the sandbox would have blocked."""

    action: str
    path: str
    is_folder: bool = False


class PrivateView:
    """The private copies of one replay process, in `folder`, and the changes that led to them."""

    def __init__(self, folder: str) -> None:
        self.rules = Rules(["/"])
        """The rules of the process, which it sends with its filter."""
        self.writes: list[Write] = []
        self.has_denied_connection = False
        self._overlay = Overlay(folder)

    def answer(self, pid: int, call: int, arguments: Sequence[int]) -> int | Opened | None:
        """Carry out a call. Return its result, a negative errno, or None to leave it to Linux."""
        kind = _CALLS.at.get(call) or _CALLS.plain[call]
        rest = list(arguments)
        if call in _CALLS.plain:
            rest = [HERE, rest[0], *([HERE] if kind == "rename" else []), *rest[1:]]
        if kind == "creat":
            kind, rest[2:] = "open", [os.O_WRONLY | os.O_CREAT | os.O_TRUNC, rest[2]]
        is_reading = kind in ("stat", "statx", "readlink") or (
            kind == "open" and not rest[2] & _WRITING
        )
        if is_reading and not self.writes:
            return None
        try:
            real = self._resolve(pid, rest[0], rest[1], follow=kind not in ("remove", "rename"))
            other = self._resolve(pid, rest[2], rest[3], follow=False) if kind == "rename" else ""
        except (OSError, ValueError, OverflowError):
            return None
        try:
            if is_reading:
                return self._read(pid, kind, self._find(real), rest[2:])
            return self._rename(real, other) if other else self._change(kind, real, rest[2:])
        except OSError as error:
            return -(error.errno or errno.EIO)
        except OverflowError:
            return -errno.EINVAL

    def _read(self, pid: int, kind: str, path: str | None, rest: list[int]) -> int | Opened | None:
        if path is None:
            return None
        if kind == "open":
            return _open(path, rest[0], 0)
        if kind == "readlink":
            return -errno.EINVAL if os.path.lexists(path) else -errno.ENOENT
        result = ctypes.create_string_buffer(_CALLS.stat_bytes if kind == "stat" else _STATX_BYTES)
        if kind == "stat":
            libc.call("syscall", _CALLS.newfstatat, HERE, os.fsencode(path), result, 0)
        else:
            libc.call("syscall", _CALLS.statx, HERE, os.fsencode(path), 0, rest[1], result)
        with open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
            os.pwrite(memory.fileno(), result.raw, rest[0 if kind == "stat" else 2])
        return 0

    def _change(self, kind: str, real: str, rest: list[int]) -> int | Opened | None:
        found = self._find(real)
        exists = os.path.lexists(found or real)
        changes_folder = kind in ("remove", "mkdir")
        if found is None and not self._is_forbidden(real, changes_folder=changes_folder):
            return None
        if kind in ("access", "change"):  # modes, owners and times rarely matter to a replay
            if kind == "access":
                return 0 if os.access(found or real, rest[0] & 7) else -errno.ENOENT
            return 0 if exists else -errno.ENOENT
        if kind == "remove":
            return self._remove(real, "delete") if exists else -errno.ENOENT
        if exists and (kind == "mkdir" or (kind == "open" and rest[0] & os.O_EXCL)):
            return -errno.EEXIST
        write = Write("write to" if exists else "create", real, kind == "mkdir")
        private = self._take(write, keeps_content=kind != "open" or not rest[0] & os.O_TRUNC)
        if private is not None and kind == "open":
            return _open(private, rest[0], rest[1])
        if private is not None:
            (os.mkdir if kind == "mkdir" else os.truncate)(private, rest[0])
        return None if private is None else 0

    def _remove(self, real: str, action: str) -> int:
        self._remember(Write(action, real))
        if private := self._find(real):
            (shutil.rmtree if os.path.isdir(private) else os.unlink)(private)
        if os.path.lexists(real):
            self._overlay.removed.add(real)
        return 0

    def _rename(self, source: str, target: str) -> int | None:
        are_free = [self._is_free(it) for it in (source, target)]
        path = self._find(source) or source
        if all(are_free) or not os.path.lexists(path):
            return None
        if any(are_free):  # the caller then copies the file, as between two file systems
            return -errno.EXDEV
        private = self._take(Write("replace", target), keeps_content=False)
        moved = self._take(Write("move", source), keeps_content=True)
        if private is None or moved is None:
            return None
        os.replace(moved, private)
        if os.path.lexists(source):
            self._overlay.removed.add(source)
        return 0

    def _is_free(self, real: str) -> bool:
        return self._find(real) is None and not self._is_forbidden(real, changes_folder=True)

    def _is_forbidden(self, real: str, *, changes_folder: bool) -> bool:
        """Return whether only the sandbox keeps the process from changing a path."""
        folder = os.path.dirname(real)
        if self.rules.allows(folder if changes_folder and os.path.isfile(real) else real):
            return False
        if "/__pycache__" in real or not self._overlay.is_folder(folder):
            return False
        is_entry = changes_folder or not os.path.lexists(real)
        return os.access((self._find(folder) or folder) if is_entry else real, os.W_OK)

    def _find(self, real: str) -> str | None:
        return self._checked(real) and self._overlay.find(real)

    def _take(self, write: Write, *, keeps_content: bool) -> str | None:
        self._remember(write)
        path = write.path
        return self._checked(path) and self._overlay.take(path, keeps_content=keeps_content)

    def _checked(self, real: str) -> str | None:
        """Return `real`, or None if a link would lead this unconfined process out of the copies."""
        private = self._overlay.folder + real
        return real if os.path.realpath(private) == private else None

    def _remember(self, write: Write) -> None:
        if len(self.writes) < MAX_WRITES and all(it.path != write.path for it in self.writes):
            self.writes.append(write)

    def _resolve(self, pid: int, folder: int, pointer: int, *, follow: bool) -> str:
        """Return the real path in a call; raise ValueError if it is none of the user's files."""
        name = path_in_call(pid, folder, pointer)
        if is_within(name, self._overlay.folder):
            name = name.removeprefix(self._overlay.folder)
        head, tail = os.path.split(name.rstrip("/"))
        if follow or tail in ("", ".", ".."):
            return os.path.realpath(name)
        return os.path.join(os.path.realpath(head), tail)


def path_in_call(pid: int, folder: int, pointer: int) -> str:
    """Return the absolute path in a call; raise ValueError if it is none of the user's files."""
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        name = os.fsdecode(os.pread(memory.fileno(), _PATH_BYTES, pointer).partition(b"\0")[0])
    if not name or name.startswith(("/proc/", "/dev/", "/sys/")):
        raise ValueError(name)
    if os.path.isabs(name):
        return name
    folder = ctypes.c_int(folder).value
    link = "cwd" if folder == HERE else f"fd/{folder}"
    return os.path.join(os.readlink(f"/proc/{pid}/{link}"), name)


def _open(path: str, flags: int, mode: int) -> Opened:
    flags = ctypes.c_int(flags).value
    # The kernel passes on no O_PATH descriptor, and a pipe must not stop the supervisor.
    ours = flags & ~os.O_PATH | os.O_NOFOLLOW | os.O_NONBLOCK
    return Opened(os.open(path, ours, mode & 0o777), flags)
