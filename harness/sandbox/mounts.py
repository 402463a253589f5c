"""Protects a folder inside a writable one, such as a project in /tmp, with a read-only mount.

The mounts are made in a private mount namespace, so no other process sees them.
"""

from __future__ import annotations

import os
import pathlib
import struct
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.sandbox import libc
from fuzzfarm.harness.sandbox.policy import Rules, is_within

_NEW_MOUNT_NAMESPACE: Final = 0x0002_0000
_NEW_USER_NAMESPACE: Final = 0x1000_0000
_BIND, _RECURSIVE, _SLAVE = 0x1000, 0x4000, 0x8_0000
_MOUNT_SETATTR: Final = 442
_AT_CURRENT_FOLDER: Final = -100
_READ_ONLY: Final = struct.pack("=4Q", 1, 0, 0, 0)
_CAPABILITIES_VERSION_3: Final = 0x2008_0522


def protect_holes(rules: Rules) -> bool:
    """Make the protected folders inside writable ones read-only; return whether they all are."""
    holes = [path for path in rules.holes() if _exists(path) and not is_read_only(path)]
    if not holes:
        return True
    inside = [path for path in rules.writable() if any(is_within(path, hole) for hole in holes)]
    keep = [path for path in inside if _exists(path)]
    return _in_namespace(lambda: _protect(holes, keep))


def hide(files: Sequence[str]) -> bool:
    """Make files look empty to this process and its descendants; return whether that worked.

    The process must have one thread.
    """

    def cover() -> None:
        for path in files:
            libc.call("mount", os.fsencode(os.devnull), os.fsencode(path), None, _BIND, None)

    return not files or _in_namespace(cover)


def _in_namespace(change: Callable[[], None]) -> bool:
    """Move to a private mount namespace and change it there. Return whether that worked."""
    if os.geteuid() != 0 and not _works_in_a_fork(change):
        return False
    try:
        _mount(change)
    except OSError:
        return False
    return True


def is_read_only(path: str) -> bool:
    """Return whether the path lies on a read-only mount."""
    return bool(os.statvfs(path).f_flag & os.ST_RDONLY)


def _exists(path: str) -> bool:
    return os.access(path, os.F_OK)


def _works_in_a_fork(change: Callable[[], None]) -> bool:
    """Try the mounts in a fork first.

    AppArmor may let a process enter a user namespace and then deny everything in it. The process
    would be left without a user ID, and cannot go back.
    """
    pid = os.fork()
    if pid == 0:
        code = 1
        try:
            _mount(change)
            code = 0
        finally:
            os._exit(code)
    return os.waitpid(pid, 0)[1] == 0


def _mount(change: Callable[[], None]) -> None:
    user, group = os.geteuid(), os.getegid()
    libc.call("unshare", _NEW_MOUNT_NAMESPACE | (_NEW_USER_NAMESPACE if user else 0))
    if user:
        maps = {"setgroups": "deny", "uid_map": f"{user} {user} 1", "gid_map": f"{group} {group} 1"}
        for name, text in maps.items():
            pathlib.Path("/proc/self", name).write_text(text, encoding="ascii")
    libc.call("mount", None, b"/", None, _RECURSIVE | _SLAVE, None)
    change()
    if user:  # in its new namespace the process could ignore the permissions of its own files
        libc.call("capset", struct.pack("=Ii", _CAPABILITIES_VERSION_3, 0), bytes(24))


def _protect(holes: list[str], keep: list[str]) -> None:
    """Mount `holes` read-only, while the paths in `keep` below them stay writable."""
    for path in sorted({*holes, *keep}):
        libc.call("mount", os.fsencode(path), os.fsencode(path), None, _BIND | _RECURSIVE, None)
    for path in holes:
        arguments = (os.fsencode(path), 0, _READ_ONLY, len(_READ_ONLY))
        libc.call("syscall", _MOUNT_SETATTR, _AT_CURRENT_FOLDER, *arguments)
    os.chdir(pathlib.Path.cwd())  # the working directory still refers to the writable mount
