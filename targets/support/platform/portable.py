"""The `Platform` that needs only POSIX and psutil. It is written for macOS.

README.md in this folder lists what it assumes about that system.
"""

from __future__ import annotations

import contextlib
import dataclasses
import fcntl
import functools
import gc
import os
import posix  # the functions of `os` may be those of a fake file system
import resource
import signal
import socket
import stat
import sys
import tempfile
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Final

import psutil

UNNAMED_FILE = 0
TAGS: Final = "FUZZ_COMMAND_TAGS"
"""The internal variable with the tags of the commands that a process descends from."""
KILL_S = 5.0
SWEEP_DELAY_S = 0.2
OPEN_FILES: Final = 10240
"""The largest soft limit on open files that every version of macOS accepts. It starts at 256."""
_STATES: Final[dict[str, str]] = {
    psutil.STATUS_RUNNING: "R",
    psutil.STATUS_DISK_SLEEP: "D",
    psutil.STATUS_STOPPED: "T",
    psutil.STATUS_TRACING_STOP: "t",
    psutil.STATUS_ZOMBIE: "Z",
    psutil.STATUS_DEAD: "Z",
}
_GONE: Final = (psutil.Error, OSError, ValueError, SystemError)
"""The errors for a process that is gone or hidden. psutil 7.2.2 raises SystemError on macOS."""
_SAMPLE_S: Final = 0.02
_PATH_BYTES: Final = 1024


def cores() -> list[int]:
    return list(range(os.cpu_count() or 1))


def pin(cores: Collection[int]) -> None:
    del cores


def memory_bytes() -> int:
    return int(psutil.virtual_memory().total)


@dataclasses.dataclass(slots=True)
class _Status:
    pid: int
    parent: int
    group: int
    state: str
    user_s: float = 0.0
    cpu_s: float = 0.0


def status(pid: int) -> _Status | None:
    try:
        process = psutil.Process(pid)
        with process.oneshot():
            state = _STATES.get(process.status(), "S")
            found = _Status(pid, process.ppid(), 0, state)
            with contextlib.suppress(*_GONE):  # it is a zombie, or belongs to another user
                found.group = os.getpgid(pid)
                times = process.cpu_times()
                found.user_s, found.cpu_s = times.user, times.user + times.system
    except _GONE:
        return None
    # On macOS, psutil before 7.1.3 reports a sleeping process as running. A lower bound would not
    # help, because workers import the project's own psutil if it has one.
    if state == "R" and _has_rested(pid, found.cpu_s):
        found.state = "S"
    return found


_used: Final[dict[int, tuple[float, float]]] = {}
"""For each process that was looked at, its CPU seconds and the time when they last changed."""


def _has_rested(pid: int, cpu_s: float) -> bool:
    if len(_used) > 4096:
        _used.clear()
    now_s = time.monotonic()
    if pid not in _used or _used[pid][0] != cpu_s:
        _used[pid] = cpu_s, now_s
    return now_s - _used[pid][1] > 5 * _SAMPLE_S


def process_ids() -> list[int]:
    return list(psutil.pids())


def children(pid: int) -> list[int]:
    return _below([pid], is_recursive=False)


def descendants(pid: int) -> list[int]:
    return _below([pid], is_recursive=True)


def descendants_cpu_s(pid: int) -> float:
    used_s = 0.0
    for descendant in descendants(pid):
        with contextlib.suppress(*_GONE):
            used_s += sum(psutil.Process(descendant).cpu_times()[:4])
    return used_s


def _below(roots: Iterable[int], *, is_recursive: bool) -> list[int]:
    found: list[int] = []
    for pid in roots:
        with contextlib.suppress(*_GONE):
            found += [it.pid for it in psutil.Process(pid).children(is_recursive)]
    return found


def states(pids: Iterable[int], without: int = 0) -> set[str]:
    del without  # only the state of a whole process is known
    return {found.state for pid in pids if (found := status(pid))}


def watch_this_thread() -> None:
    return None


def used_on(pid: int, core: int) -> dict[int, float]:
    del core
    return {pid: found.cpu_s} if (found := status(pid)) else {}


def running_s(pid: int) -> float:
    return found.cpu_s if (found := status(pid)) else 0.0


def starved_s(pid: int) -> float:
    del pid
    return 0.0


def resident_bytes(pid: int) -> int:
    try:
        return int(psutil.Process(pid).memory_info().rss) if pid else 0
    except _GONE:
        return 0


def is_served(address: int | str, alias: str = "") -> bool:
    if isinstance(address, str):
        return os.path.exists(address)
    try:
        sockets = psutil.net_connections("tcp")
    except psutil.AccessDenied:  # as on macOS, where the servers of other users go unnoticed
        return serves_alone(psutil.pids(), address, alias)
    return any(
        found.status == psutil.CONN_LISTEN and found.laddr[1] == address for found in sockets
    )


def serves_alone(pids: Iterable[int], address: int | str, alias: str = "") -> bool:
    del alias  # only the nodes of clusters have one, and they need Linux
    # Only root can list the sockets of all processes, so a port that is shared goes unnoticed.
    for pid in pids:
        with contextlib.suppress(*_GONE):
            for it in psutil.Process(pid).net_connections("all"):
                local = it.laddr if isinstance(it.laddr, str) else it.laddr and it.laddr[1]
                if local == address and it.status in (psutil.CONN_LISTEN, psutil.CONN_NONE):
                    return True
    return False


def lock_holder(descriptor: int) -> int | None:
    del descriptor
    return None


class _Exit:
    def __init__(self, pid: int) -> None:
        self.descriptor: int | None = None
        try:
            self._process = psutil.Process(pid)
        except psutil.NoSuchProcess:  # macOS may hide a zombie
            self._process = None

    def wait(self, timeout_s: float | None) -> bool:
        began_s = time.monotonic()
        while self._is_running():
            waited_s = time.monotonic() - began_s
            if timeout_s is not None and waited_s >= timeout_s:
                return False
            time.sleep(min(0.0002 + waited_s / 8, _SAMPLE_S))
        return True

    def _is_running(self) -> bool:
        try:
            process = self._process
            return bool(process and process.is_running() and _STATES.get(process.status()) != "Z")
        except psutil.NoSuchProcess:
            return False
        except _GONE:
            return True

    def close(self) -> None:
        self._process = None


def exit_of(pid: int) -> _Exit:
    return _Exit(pid)


def die_with_parent() -> None:
    """Do nothing. The command's sweeper ends all of its descendants instead."""


def child_variables(tag: int) -> dict[str, str]:
    _allow_open_files()
    found = {TAGS: f"{os.environ.get(TAGS, '')} {tag}".strip()}
    # A fork that uses Apple's frameworks is aborted otherwise. Without a proxy variable, `urllib`
    # asks one of them for the proxy settings.
    found["OBJC_DISABLE_INITIALIZE_FORK_SAFETY"] = "YES"
    if not any(name.lower().endswith("_proxy") for name in os.environ):
        found["no_proxy"] = "*"
    return found


@functools.cache
def _allow_open_files() -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = OPEN_FILES if hard == resource.RLIM_INFINITY else min(hard, OPEN_FILES)
    if 0 <= soft < wanted:
        with contextlib.suppress(ValueError, OSError):  # the administrator has set a lower limit
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def tag(pid: int, tag: int) -> None:
    del pid, tag


def kill_tagged(tag: int) -> None:
    deadline_s = time.monotonic() + KILL_S
    while (tagged := list(_tagged(str(tag)))) and time.monotonic() < deadline_s:
        # macOS hides the environment of its own programs, and others may have cleared theirs.
        # Such a process is found through its parent, or as an orphan through its group's leader.
        for pid in {*tagged, *_below(tagged, is_recursive=True)}:
            with contextlib.suppress(OSError):  # it leads no group
                os.killpg(pid, signal.SIGKILL)
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(0.002)


def _tagged(tag: str) -> Iterator[int]:
    for pid in psutil.pids():
        if tag in environment_of(pid).get(TAGS, "").split():
            yield pid


def environment_of(pid: int) -> dict[str, str]:
    """Return the environment variables of a process, or none if they cannot be read."""
    try:
        return dict(psutil.Process(pid).environ())
    except _GONE:
        return {}


def sweeper(tag: int) -> list[str]:
    folders = [os.path.dirname(sys.modules[name].__path__[0]) for name in ("fuzzfarm", "psutil")]
    program = f"import sys, time; time.sleep({SWEEP_DELAY_S}); sys.path += sys.argv[1:]; "
    return ["-I", "-S", "-c", f"{program}import {__name__} as it; it.kill_tagged({tag})", *folders]


def limit_address_space(more_bytes: int | None) -> None:
    del more_bytes  # only recent versions of macOS enforce it, so resident memory is watched


def address_space_left(used_bytes: int) -> int:
    del used_bytes
    return 1 << 62


def usage_meter() -> Callable[[], tuple[int, int, int]]:
    process = psutil.Process()
    return lambda: (process.num_threads(), process.num_fds(), process.memory_info().rss)


def malloc_bytes() -> int:
    return 0


def threads() -> set[int]:
    # Python 3.11 deadlocks if this call starts a collection that frees a `threading.local`.
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        return set(sys._current_frames())
    finally:
        if was_enabled:
            gc.enable()


def thread_count() -> int:
    return int(psutil.Process().num_threads())


@functools.cache
def umask() -> int:
    found = os.umask(0o077)  # a file that another thread creates meanwhile is merely private
    os.umask(found)
    return found


def descriptors() -> set[int]:
    found = set()
    for descriptor in map(int, posix.listdir("/dev/fd")):
        with contextlib.suppress(OSError):  # one of them belonged to the listing
            posix.fstat(descriptor)
            found.add(descriptor)
    return found


def path_of(descriptor: int) -> str:
    if (request := getattr(fcntl, "F_GETPATH", None)) is not None:
        with contextlib.suppress(OSError):  # a pipe or a socket has none
            path = fcntl.fcntl(descriptor, request, bytes(_PATH_BYTES))
            return os.fsdecode(path.partition(b"\0")[0])
    return f"/dev/fd/{descriptor}"


def names_descriptor(real: str) -> bool:
    # On Linux, /dev/fd is a link.
    return real.startswith(("/dev/fd/", f"/proc/{os.getpid()}/fd/"))


def memory_file(name: str) -> int:
    descriptor, path = tempfile.mkstemp(prefix=f"fuzzfarm-{name}-")
    os.unlink(path)
    return descriptor


def release(descriptor: int, offset: int, size: int) -> None:
    del descriptor, offset, size


def enter_folder(name: str, parent: int | None) -> int:
    found = os.stat(name, dir_fd=parent, follow_symlinks=False)
    if not stat.S_ISDIR(found.st_mode):
        raise NotADirectoryError(name)
    if parent is not None and found.st_dev != os.fstat(parent).st_dev:
        raise OSError("another file system is mounted there")
    if found.st_mode & stat.S_IRWXU != stat.S_IRWXU:
        follows = os.chmod not in os.supports_follow_symlinks
        os.chmod(name, found.st_mode | stat.S_IRWXU, dir_fd=parent, follow_symlinks=follows)
    return os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=parent)


def acknowledge_at_once(connection: socket.socket) -> None:
    del connection


def stop_receiving(connection: socket.socket) -> None:
    connection.setblocking(False)  # `shutdown` would discard the queued data
