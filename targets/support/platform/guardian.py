"""The parent process of a server, which ends all of its descendants when its owner is gone.

A parent-death signal reaches only a direct child, and a server may leave its process group. The
guardian therefore adopts orphans, and has a process group of its own so that it outlives a killed
worker. It runs as a script without the farm on its path, so it uses only the standard library.
For that reason the functions that it shares with other modules are defined here: those of a
subreaper, and the few readers of /proc on which `procfs` is built.

Its stdin is a socket to the owner, and its stdout is the server's log. The arguments are the
seconds that processes get between SIGTERM and SIGKILL, and the folders to remove at the end. Each
message is a marshalled tuple:

- `(START, command, environment, folder, memory_bytes, logs, stdout, log_file)` is answered with
  `(STARTED, pid)` or `(FAILED, errno)`.
- `(KILL,)` is answered with `(CLEAN, 0)` when no descendant is left.
- `(EXITED, code)` and `(TOO_BIG, bytes)` are sent without a request.

With the arguments `SWEEP` and a tag, it only kills the processes that have the tag.
"""

from __future__ import annotations

import contextlib
import marshal
import os
import resource
import select
import signal
import sys
import time
from collections.abc import Iterator

START, STARTED, FAILED, KILL, CLEAN, EXITED, TOO_BIG = range(7)
MESSAGE_BYTES = 1 << 18
KEPT_LOG_BYTES = 1 << 22
"""The size of the end of a log that is kept. The space of earlier output is released."""
TICK_S = 0.25
KILL_S = 5.0
_PR_SET_PDEATHSIG = 1
_PR_SET_CHILD_SUBREAPER = 36
_PR_GET_CHILD_SUBREAPER = 37
_PUNCH_HOLE = 3
SWEEP = "--sweep"
_RLIMIT_LOCKS = 10
_LISTS_CHILDREN = os.access("/proc/thread-self/children", os.R_OK)
"""Whether the kernel was built with CONFIG_PROC_CHILDREN, as those of distributions are."""


def status(path: str) -> list[bytes]:
    """Return the fields of `/proc/PATH/stat` from the state on, or none if the process is gone."""
    try:
        descriptor = os.open(f"/proc/{path}/stat", os.O_RDONLY)
        try:
            return os.read(descriptor, 1024).rpartition(b")")[2].split()
        finally:
            os.close(descriptor)
    except OSError:
        return []


def process_ids() -> list[int]:
    """Return the IDs of all processes."""
    return _numbers("/proc")


def threads(pid: int) -> list[int]:
    """Return the IDs of a process's threads, or none if it is gone."""
    return _numbers(f"/proc/{pid}/task")


def _numbers(folder: str) -> list[int]:
    try:
        names = os.listdir(folder)  # noqa: PTH208 - pathlib is slow to import
    except OSError:
        return []
    return [int(name) for name in names if name.isdigit()]


def descendants(root: int) -> list[int]:
    """Return the descendants of a process, each before its own children."""
    if not _LISTS_CHILDREN:
        return _scanned_descendants(root)
    found = children(root)
    for pid in found:
        found.extend(child for child in children(pid) if child not in found)
    return found


def children(pid: int) -> list[int]:
    """Return a process's children. A cluster has too many guardians for each to scan /proc."""
    found: list[int] = []
    for thread in threads(pid):
        path = f"/proc/{pid}/task/{thread}/children"
        with contextlib.suppress(OSError), open(path, "rb") as file:  # noqa: PTH123 - as above
            found += map(int, file.read().split())
    return found


def _scanned_descendants(root: int) -> list[int]:
    by_parent: dict[int, list[int]] = {}
    for pid in process_ids():
        if fields := status(str(pid)):
            by_parent.setdefault(int(fields[1]), []).append(pid)
    found = by_parent.pop(root, [])
    for pid in found:
        found.extend(by_parent.pop(pid, ()))
    return found


def adopt_orphans() -> None:
    """Make this process a subreaper, so that even a daemon remains one of its descendants."""
    _prctl(_PR_SET_CHILD_SUBREAPER, 1)


@contextlib.contextmanager
def adopting_orphans() -> Iterator[None]:
    """Make this process a subreaper for the duration of a block."""
    import ctypes

    before = ctypes.c_int()
    ctypes.CDLL(None).prctl(_PR_GET_CHILD_SUBREAPER, ctypes.byref(before), 0, 0, 0)
    adopt_orphans()
    try:
        yield
    finally:
        _prctl(_PR_SET_CHILD_SUBREAPER, before.value)


def end_descendants(grace_s: float = 0.0, *, terminate: bool = False) -> None:
    """Kill and reap all descendants of this subreaper, including those that are forked meanwhile.

    They first get `grace_s` seconds to exit by themselves, after a SIGTERM if `terminate` is set.
    """
    began_s = time.monotonic()
    terminated = set[int]()
    with contextlib.suppress(ChildProcessError):  # none is left
        while (waited_s := time.monotonic() - began_s) < grace_s + KILL_S:
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass
            if waited_s >= grace_s:
                send(descendants(os.getpid()), signal.SIGKILL)
            elif terminate:
                new = [pid for pid in descendants(os.getpid()) if pid not in terminated]
                terminated.update(new)
                send(new, signal.SIGTERM)
                send(new, signal.SIGCONT)  # a stopped process cannot handle SIGTERM
            time.sleep(0.001 if waited_s >= grace_s else 0.005)


def send(pids: list[int], number: int) -> None:
    """Send a signal to processes, except those that have exited or changed their user."""
    for pid in pids:
        with contextlib.suppress(OSError):
            os.kill(pid, number)


def tag(pid: int, number: int | None) -> None:
    """Give a process and its future descendants a tag, or remove the tag with None.

    The tag is the soft limit on file locks, which Linux ignores. Unlike the parent, the session and
    the environment, a daemon keeps it.
    """
    with contextlib.suppress(OSError, ValueError):
        hard = resource.prlimit(pid, _RLIMIT_LOCKS)[1]
        resource.prlimit(pid, _RLIMIT_LOCKS, (hard if number is None else number, hard))


def kill_tagged(number: int) -> None:
    """Kill the processes with this tag, including those that are forked meanwhile."""
    deadline_s = time.monotonic() + KILL_S
    is_clean = False
    while not is_clean and time.monotonic() < deadline_s:
        is_clean = True
        for pid in process_ids():
            with contextlib.suppress(OSError):
                if resource.prlimit(pid, _RLIMIT_LOCKS)[0] == number:
                    os.kill(pid, signal.SIGKILL)
                    is_clean &= status(str(pid))[:1] in ([], [b"Z"])
        time.sleep(0 if is_clean else 0.002)


class _Guardian:
    def __init__(self, grace_s: float) -> None:
        self._grace_s = grace_s
        self._server = self._memory_bytes = 0
        self._logs: list[str] = []
        self._members: list[int] = []
        self._ticks = 0

    def serve(self) -> None:
        """Handle requests until the owner is gone."""
        owner, (woken, wake) = os.getppid(), os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.set_wakeup_fd(wake, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        due_s = 0.0
        while os.getppid() == owner:
            ready = select.select([0, woken], [], [], TICK_S)[0]
            if woken in ready:
                os.read(woken, 4096)
                self._reap()
            if 0 in ready:
                data = os.read(0, MESSAGE_BYTES)
                if not data:
                    return
                kind, *arguments = marshal.loads(data)
                if kind == START:
                    command, environment, folder, self._memory_bytes, self._logs, *files = arguments
                    self._start(command, environment, folder, files)
                else:
                    self.kill()
                    _send(CLEAN, 0)
            elif self._server and time.monotonic() > due_s:
                due_s = time.monotonic() + TICK_S / 2
                self._enforce_limits()

    def kill(self) -> None:
        """Kill all descendants, including those that are forked meanwhile."""
        self._server = 0
        self._members = []
        end_descendants(self._grace_s, terminate=True)

    def _reap(self) -> None:
        """Collect the children that have exited, and report the exit of the server."""
        with contextlib.suppress(ChildProcessError):
            while (ended := os.waitpid(-1, os.WNOHANG))[0]:
                if ended[0] == self._server:
                    _send(EXITED, os.waitstatus_to_exitcode(ended[1]))

    def _start(
        self, command: list[str], environment: dict[str, str], folder: str, files: list[str]
    ) -> None:
        problem, report = os.pipe()
        pid = os.fork()
        if pid == 0:
            try:
                _become(command, environment, folder, *files)
            except OSError as error:
                os.write(report, b"%d" % (error.errno or 0))
            finally:
                os._exit(127)
        os.close(report)
        number = os.read(problem, 16)
        os.close(problem)
        self._server = 0 if number else pid
        self._ticks = 0
        _send(*((FAILED, int(number)) if number else (STARTED, pid)))

    def _enforce_limits(self) -> None:
        if self._ticks % 4 == 0:  # listing the processes costs far more than reading a few
            self._members = descendants(os.getpid())
        self._ticks += 1
        pages = [int(fields[21]) for pid in self._members if (fields := status(str(pid)))]
        if (used := max(pages, default=0) * resource.getpagesize()) > self._memory_bytes:
            _send(TOO_BIG, used)
            self.kill()
            _send(EXITED, -signal.SIGKILL.value)
        _shorten(1)
        for path in self._logs:
            with contextlib.suppress(OSError):
                descriptor = os.open(path, os.O_WRONLY | os.O_NONBLOCK)
                _shorten(descriptor)
                os.close(descriptor)


def _become(
    command: list[str], environment: dict[str, str], folder: str, stdout: str, log_file: str
) -> None:
    """Replace this fork with the server."""
    _prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    os.setpgid(0, 0)  # a script's `kill 0` must reach neither the guardian nor the worker
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    if log_file:
        os.dup2(os.open(log_file, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o666), 1)
        os.dup2(1, 2)
    if stdout:
        os.dup2(os.open(stdout, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), 1)
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these
        signal.signal(number, signal.SIG_DFL)
    os.chdir(folder)
    os.execvpe(command[0], command, environment)


def _shorten(descriptor: int) -> None:
    """Release the space of a log's beginning. The offsets of the rest stay valid."""
    if (excess := os.fstat(descriptor).st_size - KEPT_LOG_BYTES) > 0:
        import ctypes

        span = ctypes.c_int64(0), ctypes.c_int64(excess)
        ctypes.CDLL(None).fallocate(descriptor, _PUNCH_HOLE, *span)


def _prctl(option: int, value: int) -> None:
    import ctypes  # it is slow to import, and most users of this module only read /proc

    ctypes.CDLL(None).prctl(option, value, 0, 0, 0)


def _send(kind: int, value: int) -> None:
    with contextlib.suppress(OSError):  # the owner is gone, which the next read shows
        os.write(0, marshal.dumps((kind, value)))


def main(grace_s: float, folders: list[str]) -> None:
    """Serve the owner, and then remove all descendants and the folders."""
    adopt_orphans()
    tag(0, None)  # it ends by itself, and has to remove the folders first
    # Sanitizers and many runtimes reserve far more address space than a worker's limit allows.
    hard = resource.getrlimit(resource.RLIMIT_AS)[1]
    resource.setrlimit(resource.RLIMIT_AS, (hard, hard))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT):
        signal.signal(number, lambda *_: sys.exit())
    guardian = _Guardian(grace_s)
    try:
        with contextlib.suppress(ConnectionError):
            guardian.serve()
    finally:
        guardian.kill()
        import shutil  # it is slow to import, and a server should start quickly

        for folder in folders:
            shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    if sys.argv[1:2] == [SWEEP]:
        time.sleep(2 * TICK_S)  # processes that notice the end of the command clean up first
        kill_tagged(int(sys.argv[2]))
    else:
        main(float(sys.argv[1]), sys.argv[2:])
