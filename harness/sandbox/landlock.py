"""Restricts writes in the kernel with Landlock, which also covers native code and subprocesses."""

from __future__ import annotations

import contextlib
import os
import pathlib
import stat
import struct
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.sandbox import libc
from fuzzfarm.harness.sandbox.policy import Rules, is_within
from fuzzfarm.targets.support.platform import IS_LINUX

MINIMUM_ABI: Final = 2
"""The oldest usable Landlock version.

Version 1 rejects every rename between two folders, which would make correct code fail.
"""

_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
_ASK_VERSION: Final = 1
_PATH_BENEATH: Final = 1
_WRITE_FILE: Final = 1 << 1
_CHANGE_FOLDER: Final = sum(1 << bit for bit in range(4, 14))
"""The rights to remove, make, link and rename entries of every type."""
_TRUNCATE: Final = 1 << 14
_TRUNCATE_ABI: Final = 3
_SIGNALS, _SIGNALS_ABI = 1 << 1, 6


def abi() -> int:
    """Return the kernel's Landlock version, or 0 if Landlock is absent or disabled."""
    try:
        return libc.call("syscall", _CREATE_RULESET, None, 0, _ASK_VERSION) if IS_LINUX else 0
    except OSError:
        return 0


def restrict(writable: Iterable[str], *, is_isolated: bool = False) -> None:
    """Allow this process and its descendants to write only at or below these paths.

    Paths that do not exist are skipped. Reading is not restricted. With `is_isolated`, they
    cannot signal other processes either, if the kernel can prevent that.
    """
    of_files = _WRITE_FILE | (_TRUNCATE if abi() >= _TRUNCATE_ABI else 0)
    of_folders = of_files | _CHANGE_FOLDER
    scopes = _SIGNALS if is_isolated and abi() >= _SIGNALS_ABI else 0
    handled = struct.pack("=QQQ", of_folders, 0, scopes)
    ruleset = libc.call("syscall", _CREATE_RULESET, handled, len(handled) if scopes else 8, 0)
    try:
        for path in writable:
            with contextlib.suppress(OSError):
                descriptor = os.open(path, os.O_PATH | os.O_NOFOLLOW)
                try:
                    is_folder = stat.S_ISDIR(os.fstat(descriptor).st_mode)
                    rule = struct.pack("=Qi", of_folders if is_folder else of_files, descriptor)
                    libc.call("syscall", _ADD_RULE, ruleset, _PATH_BENEATH, rule, 0)
                finally:
                    os.close(descriptor)
        libc.forbid_new_privileges()
        libc.call("syscall", _RESTRICT_SELF, ruleset, 0)
    finally:
        os.close(ruleset)


def without_holes(rules: Rules) -> list[str]:
    """Return writable paths that contain no protected folder.

    A Landlock rule has no exceptions. A writable folder with a protected one inside is therefore
    replaced by its other entries, and nothing new can be created directly in it.
    """
    holes = rules.holes()
    return [part for path in rules.writable() for part in _around(path, holes)]


def _around(path: str, holes: list[str]) -> Iterator[str]:
    inside = [hole for hole in holes if is_within(hole, path)]
    if not inside:
        yield path
    elif path not in inside:
        with contextlib.suppress(OSError):
            for entry in pathlib.Path(path).iterdir():
                yield from _around(str(entry), inside)
