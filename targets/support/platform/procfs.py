"""Reads from /proc what processes are doing. A process that is gone never causes an error."""

from __future__ import annotations

import _thread
import contextlib
import os
import pathlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.support.platform import guardian

threads: Final = guardian.threads
children: Final = guardian.children
descendants: Final = guardian.descendants
_TICKS: Final = os.sysconf("SC_CLK_TCK")
_PAGE_BYTES: Final = os.sysconf("SC_PAGE_SIZE")
_LISTENING: Final = "0A"
_TIMEOUT_ARGUMENTS: Final = {
    # futex, nanosleep, clock_nanosleep, pselect6, ppoll, epoll_pwait; select, poll, epoll_wait
    "x86_64": {202: 4, 35: 1, 230: 3, 270: 5, 271: 3, 281: 4, 23: 5, 7: 3, 232: 4},
    "aarch64": {98: 4, 101: 1, 115: 3, 72: 5, 73: 3, 22: 4},
}.get(os.uname().machine, {})
"""The position of the timeout among the arguments of each system call that waits, by its number."""
_NO_TIMEOUT: Final = (0, 2**32 - 1, 2**64 - 1)
"""A null pointer, and -1 as a number of milliseconds."""


class Stat:
    """The contents of the file `stat` of a process or thread."""

    def __init__(self, pid: int, fields: Sequence[bytes]) -> None:
        self.pid = pid
        self.state = fields[0].decode()
        """The letter that `ps` shows."""
        self.parent, self.group, self.session = map(int, fields[1:4])
        user, system, reaped_user, reaped_system = map(int, fields[11:15])
        self.user_s = user / _TICKS
        self.cpu_s = (user + system) / _TICKS
        self.total_s = (user + system + reaped_user + reaped_system) / _TICKS
        """The CPU seconds, including those of the children that the process has reaped."""
        self.resident_bytes = int(fields[21]) * _PAGE_BYTES
        self.core = int(fields[36])
        """The core on which it last ran."""


class ThreadWatch:
    """The open file `stat` of the thread that creates this object."""

    def __init__(self) -> None:
        self._descriptor = os.open("/proc/thread-self/stat", os.O_RDONLY)
        self._thread = _thread.get_native_id()

    def has_timeout(self) -> bool:
        """Return whether the thread is known to be in a system call that ends by itself."""
        try:
            fields = pathlib.Path(f"/proc/self/task/{self._thread}/syscall").read_bytes().split()
            return int(fields[_TIMEOUT_ARGUMENTS[int(fields[0])]], 16) not in _NO_TIMEOUT
        except (OSError, LookupError, ValueError):  # it runs, or is in another system call
            return False

    def is_asleep(self) -> bool:
        """Return whether the thread sleeps."""
        try:
            status = os.pread(self._descriptor, 128, 0)
        except OSError:  # the thread has ended, or the file is closed
            return False
        _, _, fields = status.rpartition(b") ")  # the name before them may have any character
        return fields.startswith(b"S")

    def close(self) -> None:
        """Close the file."""
        descriptor = self._descriptor
        self._descriptor = -1
        os.close(descriptor)


def stat(pid: int, thread: int | None = None) -> Stat | None:
    """Return the state of a process or of one of its threads, or None if it is gone."""
    fields = guardian.status(_folder(pid, thread))
    return Stat(pid, fields) if fields else None


def stats(pids: Iterable[int] | None = None) -> list[Stat]:
    """Return the states of those of the processes that exist, by default of all processes."""
    wanted = guardian.process_ids() if pids is None else pids
    return [found for pid in wanted if (found := stat(pid))]


def states(pids: Iterable[int], without: str = "") -> set[str]:
    """Return the states of all threads, as the letters that `ps` shows, except thread `without`."""
    return {
        fields[0].decode()
        for pid in pids
        for thread in threads(pid)
        if str(thread) != without and (fields := guardian.status(_folder(pid, thread)))
    }


def cpu_s(pids: Iterable[int], *, with_reaped: bool = False) -> float:
    """Return the user and system CPU seconds of processes, optionally with their ended children."""
    fields = slice(11, 15 if with_reaped else 13)
    return sum(int(ticks) for pid in pids for ticks in guardian.status(str(pid))[fields]) / _TICKS


def running_s(pid: int, thread: int) -> float:
    """Return the precise CPU seconds of a thread, or 0 if the kernel does not count them."""
    return _number(_folder(pid, thread), "schedstat", 0) / 1e9


def starved_s(pid: int) -> float:
    """Return the seconds that a process has spent waiting for a CPU, or 0 if that is unknown."""
    try:  # signal handlers call this, in the middle of code that may have replaced `open`
        descriptor = os.open(f"/proc/{pid}/schedstat", os.O_RDONLY)
        try:
            return int(os.read(descriptor, 256).split()[1]) / 1e9
        finally:
            os.close(descriptor)
    except (OSError, IndexError):
        return 0.0


def address_space_bytes() -> int:
    """Return the size of this process's address space. Raise OSError if it cannot be read."""
    return int(pathlib.Path("/proc/self/statm").read_bytes().split()[0]) * _PAGE_BYTES


def resident_bytes(pid: int) -> int:
    """Return the resident memory of a process, or 0 if it is gone."""
    return _number(pid, "statm", 1) * _PAGE_BYTES


def status_value(pid: int | str, name: str) -> str:
    """Return a value in the file `status`, such as `VmHWM`, without its unit; "" if it has none."""
    words = _read(pid, "status").partition(f"\n{name}:".encode())[2].split(maxsplit=1)
    return words[0].decode() if words else ""


def inherited_state() -> tuple[object, ...]:
    """Return the identity, limits and restrictions that a child of this thread would inherit."""
    names = (b"Umask", b"Uid", b"Gid", b"SigBlk", b"SigIgn", b"NoNewPrivs", b"Seccomp", b"Cpus")
    status = [
        line for line in _read("thread-self", "status").split(b"\n") if line.startswith(names)
    ]
    links = [pathlib.Path("/proc/thread-self/ns", kind) for kind in ("mnt", "net", "user")]
    namespaces = [link.readlink() for link in links if link.is_symlink()]
    return (*status, *namespaces, _read("self", "limits"), os.nice(0))


def mappings(pid: int) -> list[str]:
    """Return the lines that describe the memory mappings of a process."""
    return os.fsdecode(_read(pid, "maps")).splitlines()


def is_alive(pid: int) -> bool:
    """Return whether any thread of a process has not exited yet."""
    return bool(states([pid]) - {"Z", "X"})


def listeners(pids: Sequence[int], port: int) -> list[int]:
    """Return those of the processes that hold a listening TCP socket on a port."""
    rows = _sockets("/proc/net", ("tcp", "tcp6"))
    sockets = {name for address, name in rows if address.endswith(f":{port:04X}")}
    return [pid for pid in pids if not sockets.isdisjoint(_files(pid))]


def serves(pids: Sequence[int]) -> bool:
    """Return whether any of the processes holds a listening TCP socket or a UDP socket."""
    rows = _sockets(f"/proc/{pids[0]}/net", ("tcp", "tcp6", "udp", "udp6")) if pids else ()
    sockets = {name for _, name in rows}
    return bool(sockets) and any(not sockets.isdisjoint(_files(pid)) for pid in pids)


def sockets_at(address: int | str, alias: str = "") -> set[str]:
    """Return the file names of the sockets that wait for peers on a port, or at a Unix path."""
    if isinstance(address, int):
        rows = _sockets("/proc/net", ("tcp", "tcp6", "udp", "udp6"))
        # The kernel prints an IPv4 address as a little-endian number, and "any" as zeros.
        own = bytes(map(int, alias.split(".")))[::-1].hex().upper() if alias else ""
        endings = (f"{own}:{address:04X}", f"00000000:{address:04X}")
        return {name for local, name in rows if local.endswith(endings)}
    fields = (row.split(maxsplit=7) for row in os.fsdecode(_read("net", "unix")).splitlines())
    # A connection that has not been accepted yet has the path too, but no inode.
    wanted = [address.replace("\0", "@")]
    return {f"socket:[{it[6]}]" for it in fields if it[7:] == wanted and it[6] != "0"}


def open_files(pids: Iterable[int]) -> set[str]:
    """Return the names of the files and sockets that any of the processes has open."""
    return {name for pid in pids for name in _files(pid)}


def is_hidden_with_argument(pid: int, argument: str) -> bool:
    """Return whether a process whose open files cannot be read has this command-line argument."""
    return os.fsencode(argument) in _read(pid, "cmdline").split(b"\0") and not _files(pid)


def _folder(pid: int, thread: int | None) -> str:
    return str(pid) if thread is None else f"{pid}/task/{thread}"


def _read(folder: int | str, name: str) -> bytes:
    try:
        return pathlib.Path(f"/proc/{folder}/{name}").read_bytes()
    except OSError:
        return b""


def _number(folder: int | str, name: str, index: int) -> int:
    words = _read(folder, name).split()
    return int(words[index]) if words else 0


def _sockets(folder: str, tables: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the local address and the file name of each socket that waits for peers."""
    for table in tables:
        with contextlib.suppress(OSError), pathlib.Path(folder, table).open("rb") as rows:
            next(rows, None)
            for row in rows:
                fields = row.decode().split()
                if table.startswith("tcp") and fields[3] != _LISTENING:
                    break  # listeners come first, and thousands of others may follow
                yield fields[1], f"socket:[{fields[9]}]"


def _files(pid: int) -> list[str]:
    found = []
    with contextlib.suppress(OSError):
        for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                found.append(str(link.readlink()))
    return found
