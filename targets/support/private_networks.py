"""Creates and enters network namespaces, and recognizes the sockets inside them."""

from __future__ import annotations

import contextlib
import ctypes
import errno
import os
import socket
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.platform import IS_LINUX, lack_of_linux

NETWORK: Final = "198.51.100"
"""The prefix of all host addresses. The range is reserved for documentation, so it is unused."""
_LIBC: Final = ctypes.CDLL(None, use_errno=True)
_NEW_NETWORK, _NEW_USER = 0x4000_0000, 0x1000_0000
_HERE: Final = "/proc/thread-self/ns/net"
_SO_NETNS_COOKIE: Final = 71


def isolate() -> None:
    """Move this process, which must have one thread, into an empty network namespace for good.

    Without the privilege for that, it also gets a user namespace. Raise OSError if both fail.
    """
    _require_linux()
    if _LIBC.unshare(_NEW_NETWORK) == 0:
        return
    user, group = os.geteuid(), os.getegid()
    _check(_LIBC.unshare(_NEW_USER | _NEW_NETWORK))
    maps = {"setgroups": "deny", "uid_map": f"{user} {user} 1", "gid_map": f"{group} {group} 1"}
    for name, text in maps.items():
        # Landlock denies this, and the user then merely appears as `nobody`. Python's `open` would
        # report the denial as an attempt by the code under test.
        if (descriptor := _LIBC.open(f"/proc/self/{name}".encode(), os.O_WRONLY)) >= 0:
            _LIBC.write(descriptor, text.encode(), len(text))
            os.close(descriptor)


def current() -> int:
    """Return a new descriptor of this thread's network namespace."""
    _require_linux()
    return os.open(_HERE, os.O_RDONLY)


@contextlib.contextmanager
def entered(namespace: int | None) -> Iterator[None]:
    """Move this thread into a namespace for the context, or with None into a new one."""
    original = current()
    try:
        is_new = namespace is None
        _check(_LIBC.unshare(_NEW_NETWORK) if is_new else _LIBC.setns(namespace, _NEW_NETWORK))
        try:
            yield
        finally:
            _check(_LIBC.setns(original, _NEW_NETWORK))
    finally:
        os.close(original)


def identity(descriptor: int | None = None) -> bytes:
    """Return the ID of a socket's namespace, or else of this thread's. It is empty if unknown."""
    if not IS_LINUX:
        return b""
    if descriptor is None:
        with socket.socket(socket.AF_UNIX) as probe:
            return identity(probe.fileno())
    # A socket object could change the blocking mode, which the descriptor shares with its owner.
    cookie, size = ctypes.create_string_buffer(8), ctypes.c_uint32(8)
    option = (socket.SOL_SOCKET, _SO_NETNS_COOKIE)
    return b"" if _LIBC.getsockopt(descriptor, *option, cookie, ctypes.byref(size)) else cookie.raw


def _require_linux() -> None:
    if line := lack_of_linux("a network namespace"):
        raise OSError(errno.ENOSYS, line)


def _check(result: int) -> None:
    if result:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
