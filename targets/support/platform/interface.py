"""The interface that `linux` and `portable` implement. A process that is gone causes no error."""

from __future__ import annotations

import socket
from collections.abc import Callable, Collection, Iterable
from typing import Protocol


class Status(Protocol):
    """A process at one moment."""

    pid: int
    parent: int
    group: int
    state: str
    """The letter that `ps` shows."""
    user_s: float
    cpu_s: float


class Exit(Protocol):
    """The future exit of a process, which need not be a child."""

    descriptor: int | None
    """A descriptor that then becomes readable, or None if the caller has to keep asking."""

    def wait(self, timeout_s: float | None) -> bool:
        """Return whether the process exits within the time. It is not reaped."""

    def close(self) -> None:
        """Release the descriptor."""


class ThreadWatch(Protocol):
    """A thread whose state other threads can read with one system call."""

    def is_asleep(self) -> bool:
        """Return whether the thread sleeps. That is false once it has ended, and after `close`."""

    def has_timeout(self) -> bool:
        """Return whether the thread is known to be in a system call that ends by itself."""

    def close(self) -> None:
        """Release the descriptor."""


class Platform(Protocol):
    """The services of the operating system that POSIX does not define."""

    UNNAMED_FILE: int
    """The flags of `os.open` that create a file without a name in a folder, or 0."""

    # The machine

    def cores(self) -> list[int]:
        """Return the cores on which this thread may run."""

    def pin(self, cores: Collection[int]) -> None:
        """Run this thread only on these cores, if that is possible."""

    def memory_bytes(self) -> int:
        """Return the memory that this process may use: all of it, or a container's lower limit."""

    # Other processes

    def status(self, pid: int) -> Status | None:
        """Return the state of a process, or None if it is gone."""

    def process_ids(self) -> list[int]:
        """Return the IDs of all processes."""

    def children(self, pid: int) -> list[int]:
        """Return the children of a process."""

    def descendants(self, pid: int) -> list[int]:
        """Return the descendants of a process, each before its own children."""

    def descendants_cpu_s(self, pid: int) -> float:
        """Return the CPU seconds of a process's living descendants, and of those they reaped."""

    def states(self, pids: Iterable[int], without: int = 0) -> set[str]:
        """Return the states of the processes' threads, except that of the thread `without`."""

    def watch_this_thread(self) -> ThreadWatch | None:
        """Return a watch of the calling thread, or None if the system does not show its state."""

    def used_on(self, pid: int, core: int) -> dict[int, float]:
        """Return the CPU seconds of each thread of a process that may have run on this core."""

    def running_s(self, pid: int) -> float:
        """Return the precise CPU seconds of a process's living threads, or 0 if unknown."""

    def starved_s(self, pid: int) -> float:
        """Return the seconds that a process has waited for a CPU, or 0 if that is unknown."""

    def resident_bytes(self, pid: int) -> int:
        """Return the resident memory of a process, or 0 if it is gone."""

    def is_served(self, address: int | str, alias: str = "") -> bool:
        """Return whether any process seems to serve a port or a Unix socket's path.

        With `alias`, an IPv4 address, the servers that listen only on others do not count.
        """

    def serves_alone(self, pids: Iterable[int], address: int | str, alias: str = "") -> bool:
        """Return whether these processes, and no others, serve a port or a Unix socket's path."""

    def lock_holder(self, descriptor: int) -> int | None:
        """Return the process that has locked a file with `flock`, or None if that is unknown."""

    def exit_of(self, pid: int) -> Exit:
        """Begin to watch for the exit of a process. This may raise ProcessLookupError."""

    # Ending with the command

    def die_with_parent(self) -> None:
        """Have this process killed when its parent dies, if the system can do that."""

    def child_variables(self, tag: int) -> dict[str, str]:
        """Return the environment variables that a new child of the command with this tag needs."""

    def tag(self, pid: int, tag: int) -> None:
        """Tag a new child and its future descendants, unless `child_variables` has done so."""

    def kill_tagged(self, tag: int) -> None:
        """Kill the processes with this tag, including those that are forked meanwhile."""

    def sweeper(self, tag: int) -> list[str]:
        """Return the arguments for Python that call `kill_tagged` after a short delay."""

    # This process

    def limit_address_space(self, more_bytes: int | None) -> None:
        """Let the address space grow by this much, or without limit, if the system can do that."""

    def address_space_left(self, used_bytes: int) -> int:
        """Return how many bytes that limit leaves."""

    def usage_meter(self) -> Callable[[], tuple[int, int, int]]:
        """Return a function that counts threads, descriptors, and the bytes that limits apply to.

        It raises OSError if it needs a descriptor and none is left.
        """

    def malloc_bytes(self) -> int:
        """Return the bytes in use from `malloc`, or 0 if the C library does not report them."""

    def threads(self) -> set[int]:
        """Return the IDs of this process's threads."""

    def thread_count(self) -> int:
        """Return the number of this process's threads, including those of native code."""

    def umask(self) -> int:
        """Return the umask."""

    # Descriptors

    def descriptors(self) -> set[int]:
        """Return the open descriptors of this process."""

    def path_of(self, descriptor: int) -> str:
        """Return a path that `os.path.realpath` resolves to that of a descriptor's file."""

    def names_descriptor(self, real: str) -> bool:
        """Return whether a resolved path stands for a pipe, or another open file without a name."""

    def memory_file(self, name: str) -> int:
        """Return the descriptor of a new, empty file without a name, in memory if possible."""

    def release(self, descriptor: int, offset: int, size: int) -> None:
        """Free the space of whole pages in such a file, if that is possible."""

    def enter_folder(self, name: str, parent: int | None) -> int:
        """Open a folder for listing and removing, and give its owner the permissions for that.

        Raise OSError for a link, and for a folder on another file system than `parent`.
        """

    def acknowledge_at_once(self, connection: socket.socket) -> None:
        """Send the pending acknowledgement of a TCP connection, if that is possible."""

    def stop_receiving(self, connection: socket.socket) -> None:
        """Make reads of a Unix socket end once the queued data is read, with no data or an error.

        The peer's further sends fail, at the latest when the socket is closed.
        """
