"""Names and clean-up for the data that a worker writes to a store that the farm did not start."""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import re
import signal
import socket
import threading
import zlib
from collections.abc import Callable, Iterator
from typing import Final

TAG_LENGTH: Final = 7
_DIGITS: Final = "0123456789abcdefghijklmnopqrstuvwxyz"
_PIDS: Final = 1 << 22
"""Upper limit of process IDs on Linux."""
_FIRST: Final = 10 * 36 ** (TAG_LENGTH - 1)
"""The smallest tag.

It starts with a letter, because stored data may have a plain process ID as its tag.
"""
_HOSTS: Final = (36**TAG_LENGTH - _FIRST) // _PIDS
_TAG: Final = re.compile(rf"[a-z][0-9a-z]{{{TAG_LENGTH - 1}}}")


def worker_tag() -> str:
    """Return seven letters and digits that identify this process among a server's clients.

    A process ID alone is not enough: containers and machines reach one server with equal IDs.
    The tag therefore also depends on the boot and the PID namespace.
    """
    return _tag(os.getpid())


def is_abandoned(tag: str) -> bool:
    """Return whether the process with this tag has ended. Other hosts' processes count as alive."""
    if tag.isascii() and tag.isdecimal() and len(tag) <= TAG_LENGTH:
        return not _is_alive(int(tag))
    if not _TAG.fullmatch(tag):
        return False
    host, pid = divmod(int(tag, 36) - _FIRST, _PIDS)
    return host == _host() and not _is_alive(pid)


@contextlib.contextmanager
def cleaning(clean: Callable[[], object]) -> Iterator[Callable[[], bool]]:
    """Call `clean` after the block, and delay the end of the worker until it has returned.

    A run ends its workers with SIGTERM, usually in the middle of an input. A long block calls the
    function that this yields, and stops early when that returns true.
    """
    received: list[int] = []
    handler = signal.getsignal(signal.SIGTERM)
    delays = handler is not None and threading.current_thread() is threading.main_thread()
    if delays:
        signal.signal(signal.SIGTERM, lambda number, _frame: received.append(number))
    try:
        yield lambda: bool(received)
    finally:
        try:
            clean()
        finally:
            if delays:
                signal.signal(signal.SIGTERM, handler)
            if received:
                signal.raise_signal(signal.SIGTERM)


@functools.cache
def _tag(pid: int) -> str:
    number = _FIRST + _host() * _PIDS + pid
    return "".join(_DIGITS[number // 36**power % 36] for power in reversed(range(TAG_LENGTH)))


@functools.cache
def _host() -> int:
    """Return a hash of the scope in which process IDs are unique: this boot and PID namespace."""
    try:
        boot = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii")
        scope = f"{boot}{pathlib.Path('/proc/self/ns/pid').stat().st_ino}"
    except OSError:
        scope = socket.gethostname()
    return zlib.crc32(scope.encode()) % _HOSTS


def _is_alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except OSError:  # it belongs to another user
        return True
    return True
