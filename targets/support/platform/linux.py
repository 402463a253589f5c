"""The `Platform` of Linux: /proc, `prctl`, and descriptors for memory and processes.

Most imports are inside the functions, because a command imports this module before it starts its
first child.
"""

from __future__ import annotations

import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    import socket
    from collections.abc import Callable, Collection, Iterable
    from typing import Any

    from fuzzfarm.targets.support.platform.procfs import Stat, ThreadWatch

UNNAMED_FILE = getattr(os, "O_TMPFILE", 0)
MEMORY_LIMIT_FILE = "/sys/fs/cgroup/memory.max"
_PIDFD_OPEN = 434
"""The system call number of `pidfd_open`, which is the same on x86-64 and Arm."""
_CLOSE_ON_EXEC = _PR_SET_PDEATHSIG = 1
_SIGKILL = 9
_OWNER = 0o700
_IPPROTO_TCP = 6
_TCP_QUICKACK = 12
_mallinfo: list[Any] = []
_list_folder = os.listdir  # the code under test may replace it with a fake file system


def cores() -> list[int]:
    return sorted(os.sched_getaffinity(0))


def pin(cores: Collection[int]) -> None:
    try:  # noqa: SIM105 - contextlib is slow to import
        os.sched_setaffinity(0, cores)
    except OSError:  # a container may forbid it
        pass


def memory_bytes() -> int:
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    try:
        with open(MEMORY_LIMIT_FILE, encoding="ascii") as file:
            return min(memory, int(file.read()))
    except (OSError, ValueError):  # there is no limit: the file is absent or contains `max`
        return memory


def status(pid: int) -> Stat | None:
    from fuzzfarm.targets.support.platform import procfs

    return procfs.stat(pid)


def process_ids() -> list[int]:
    from fuzzfarm.targets.support.platform import guardian

    return guardian.process_ids()


def children(pid: int) -> list[int]:
    from fuzzfarm.targets.support.platform import guardian

    return guardian.children(pid)


def descendants(pid: int) -> list[int]:
    from fuzzfarm.targets.support.platform import guardian

    return guardian.descendants(pid)


def descendants_cpu_s(pid: int) -> float:
    from fuzzfarm.targets.support.platform import procfs

    return procfs.cpu_s(descendants(pid), with_reaped=True)


def states(pids: Iterable[int], without: int = 0) -> set[str]:
    from fuzzfarm.targets.support.platform import procfs

    return procfs.states(pids, str(without))


def watch_this_thread() -> ThreadWatch | None:
    from fuzzfarm.targets.support.platform import procfs

    try:
        return procfs.ThreadWatch()
    except (FileNotFoundError, PermissionError):
        return None


def used_on(pid: int, core: int) -> dict[int, float]:
    from fuzzfarm.targets.support.platform import procfs

    used = {thread: procfs.running_s(pid, thread) for thread in procfs.threads(pid)}
    return {it: used[it] for it in used if (stat := procfs.stat(pid, it)) and stat.core == core}


def running_s(pid: int) -> float:
    from fuzzfarm.targets.support.platform import procfs

    return sum(procfs.running_s(pid, thread) for thread in procfs.threads(pid))


def starved_s(pid: int) -> float:
    from fuzzfarm.targets.support.platform import procfs

    return procfs.starved_s(pid)


def resident_bytes(pid: int) -> int:
    from fuzzfarm.targets.support.platform import procfs

    return procfs.resident_bytes(pid)


def is_served(address: int | str, alias: str = "") -> bool:
    from fuzzfarm.targets.support.platform import procfs

    # A path may be a link, or another spelling than the one that the server has used.
    is_file = isinstance(address, str) and os.path.exists(address)
    return is_file or bool(procfs.sockets_at(address, alias))


def serves_alone(pids: Iterable[int], address: int | str, alias: str = "") -> bool:
    from fuzzfarm.targets.support.platform import procfs

    sockets = procfs.sockets_at(address, alias)
    members = list(pids)
    if sockets <= procfs.open_files(members):
        return bool(sockets)
    # In a container, even root may not inspect another user's files, and PostgreSQL refuses root.
    return len(sockets) == 1 and any(
        procfs.is_hidden_with_argument(pid, f"--port={address}") for pid in members
    )


def lock_holder(descriptor: int) -> int | None:
    found = os.fstat(descriptor)
    file = f"{os.major(found.st_dev):02x}:{os.minor(found.st_dev):02x}:{found.st_ino}"
    try:
        with open("/proc/locks", encoding="ascii") as lines:
            rows = [line.split() for line in lines]
    except OSError:
        return None
    return next((int(row[4]) for row in rows if row[1] == "FLOCK" and row[5] == file), None)


class _Exit:
    def __init__(self, pid: int) -> None:
        # conda-forge's builds target older C libraries, and lack this function and `memfd_create`.
        has_function = hasattr(os, "pidfd_open")
        self._fd = os.pidfd_open(pid) if has_function else _called("syscall", _PIDFD_OPEN, pid, 0)
        self.descriptor: int | None = self._fd

    def wait(self, timeout_s: float | None) -> bool:
        import select

        ended = select.poll()
        ended.register(self._fd, select.POLLIN)
        return bool(ended.poll(None if timeout_s is None else timeout_s * 1000))

    def close(self) -> None:
        os.close(self._fd)


def exit_of(pid: int) -> _Exit:
    return _Exit(pid)


def die_with_parent() -> None:
    import ctypes

    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, _SIGKILL)


def child_variables(tag: int) -> dict[str, str]:
    del tag
    return {}


def tag(pid: int, tag: int) -> None:
    from fuzzfarm.targets.support.platform import guardian

    guardian.tag(pid, tag)


def kill_tagged(tag: int) -> None:
    from fuzzfarm.targets.support.platform import guardian

    guardian.kill_tagged(tag)


def sweeper(tag: int) -> list[str]:
    from fuzzfarm.targets.support.platform import guardian

    return ["-I", "-S", guardian.__file__, guardian.SWEEP, str(tag)]


def limit_address_space(more_bytes: int | None) -> None:
    import resource

    from fuzzfarm.targets.support.platform import procfs

    # Only the soft limit changes, so a server that this process starts can raise it.
    soft, hard = resource.getrlimit(resource.RLIMIT_AS)
    limit = hard
    if more_bytes is not None:
        limit = procfs.address_space_bytes() + more_bytes
        limit = limit if soft == resource.RLIM_INFINITY else min(limit, soft)
    resource.setrlimit(resource.RLIMIT_AS, (limit, hard))


def address_space_left(used_bytes: int) -> int:
    import resource

    limit = resource.getrlimit(resource.RLIMIT_AS)[0]
    return limit - used_bytes if limit >= 0 else 1 << 62


def usage_meter() -> Callable[[], tuple[int, int, int]]:
    # A test may replace the module `os` with a fake file system, and a leak may leave no
    # descriptor free.
    pread = os.pread
    fstat = os.fstat
    listdir = os.listdir
    stat = os.open("/proc/self/stat", os.O_RDONLY)
    folder = os.open("/proc/self/fd", os.O_RDONLY)

    def read() -> tuple[int, int, int]:
        fields = pread(stat, 1024, 0).rpartition(b")")[2].split()
        # From version 6.2 on, Linux reports the number of descriptors as the folder's size.
        return int(fields[17]), fstat(folder).st_size or len(listdir(folder)), int(fields[20])

    return read


def malloc_bytes() -> int:
    if not _mallinfo:
        import ctypes

        class Info(ctypes.Structure):
            _fields_ = (("values", ctypes.c_size_t * 10),)

        _mallinfo.append(getattr(ctypes.CDLL(None), "mallinfo2", None))  # glibc 2.33 and later
        if _mallinfo[0] is not None:
            _mallinfo[0].restype = Info
    values = _mallinfo[0]().values if _mallinfo[0] is not None else [0] * 10
    return int(values[4] + values[7])  # mapped blocks, and blocks on the heap


def threads() -> set[int]:
    return set(map(int, os.listdir("/proc/self/task")))


def thread_count() -> int:
    return len(_list_folder("/proc/self/task"))


def umask() -> int:
    from fuzzfarm.targets.support.platform import procfs

    # Unlike `os.umask`, this does not affect the files of other threads.
    return int(procfs.status_value("self", "Umask") or "022", 8)


def descriptors() -> set[int]:
    # One of the names is that of the listing itself.
    return {int(it) for it in os.listdir("/proc/self/fd") if os.path.lexists(f"/proc/self/fd/{it}")}


def path_of(descriptor: int) -> str:
    return f"/proc/self/fd/{descriptor}"


def names_descriptor(real: str) -> bool:
    return real.startswith((f"/proc/{os.getpid()}/fd/", "/memfd:"))


def memory_file(name: str) -> int:
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    return _called("memfd_create", name.encode(), _CLOSE_ON_EXEC)


def release(descriptor: int, offset: int, size: int) -> None:
    import contextlib
    import mmap

    with contextlib.suppress(OSError), mmap.mmap(descriptor, size, offset=offset) as view:
        view.madvise(mmap.MADV_REMOVE)  # some file systems cannot make holes


def enter_folder(name: str, parent: int | None) -> int:
    handle = os.open(name, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=parent)
    try:
        found = os.fstat(handle)
        if parent is not None and found.st_dev != os.fstat(parent).st_dev:
            raise OSError("another file system is mounted there")
        if found.st_mode & _OWNER != _OWNER:
            # The descriptor names the folder itself, even if a link has replaced it by now.
            os.chmod(path_of(handle), found.st_mode | _OWNER)
        return os.open(".", os.O_RDONLY, dir_fd=handle)
    finally:
        os.close(handle)


def acknowledge_at_once(connection: socket.socket) -> None:
    connection.setsockopt(_IPPROTO_TCP, _TCP_QUICKACK, 1)


def stop_receiving(connection: socket.socket) -> None:
    import socket

    connection.shutdown(socket.SHUT_RD)


def _called(function: str, *arguments: int | bytes) -> int:
    """Call a function of the C library, and return its result. Raise OSError if it fails."""
    import ctypes

    result: int = getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
