"""Makes Linux's own features fail in every Python process that has this folder on its path.

It also imitates the behaviour of macOS that the farm is known to depend on, and hides atheris. Each
use of a feature by the farm is appended to the file in LINUX_CALLS, in case its error is ignored.
Libraries such as psutil may use the features, because they have other code for macOS.
"""

import _socket
import errno
import fcntl
import mmap
import os
import posix
import resource
import sys
import time

_MISSING = {
    (os, posix): """memfd_create pidfd_open sched_getaffinity sched_setaffinity O_PATH O_TMPFILE
        pipe2 eventfd waitid unshare setns posix_fallocate fdatasync getxattr setxattr listxattr
        removexattr copy_file_range splice getresuid""",
    (resource,): "prlimit RUSAGE_THREAD",
    (mmap,): "MADV_REMOVE MAP_POPULATE",
    (fcntl,): "F_SETPIPE_SZ F_GETPIPE_SZ",
    (_socket,): "TCP_QUICKACK SO_PEERCRED MSG_NOSIGNAL SOCK_CLOEXEC SOCK_NONBLOCK",
}
_FUNCTIONS = {"prctl", "syscall", "unshare", "setns", "mount", "fallocate", "mallinfo2", "shmget"}
_PATH_EVENTS = {"open", "os.listdir", "os.scandir", "os.chmod"}
_SOCKET_PATH_BYTES = 104
_SLEPT_S = 86400.0
_RESTRICTED_PROGRAMS = (b"/sleep", b"/sh", b"/dash", b"/bash")
_REDIRECTION = "fuzzfarm.harness.sandbox.redirection"
_PASSED = {__name__, *sys.stdlib_module_names}
_log, _open, _write = os.environ.get("LINUX_CALLS"), os.open, os.write
_readlink, _unlink, _fcntl = os.readlink, os.unlink, fcntl.fcntl


def _fail(feature, error):
    frame, names = sys._getframe(1), []
    while frame is not None:
        names.append(str(frame.f_globals.get("__name__")))
        frame = frame.f_back
    callers = [it for it in names if it.split(".")[0] not in _PASSED and it != _REDIRECTION]
    if not (name := next(iter(callers), "")).startswith("fuzzfarm."):
        return
    if _log:  # the sandbox does not watch a descriptor that is open already
        _write(_log_descriptor, f"{name}: {feature}\n".encode())
    raise error


def _hide_environment(path):
    """Fail for a program of the system, with the rarest error that psutil has for it on macOS."""
    program = _readlink(os.fsencode(path.removesuffix("environ") + "exe"))
    if program.endswith(_RESTRICTED_PROGRAMS):
        raise SystemError("proc_environ returned a result with an exception set")


def _clock_after_sleep(clock, usual=time.clock_gettime):
    if clock == time.CLOCK_UPTIME_RAW:
        return usual(time.CLOCK_MONOTONIC)
    if clock == time.CLOCK_MONOTONIC:
        return usual(clock) + _SLEPT_S
    return usual(clock)


def _audit(event, arguments):
    if event in _PATH_EVENTS:
        if isinstance(arguments[0], str | os.PathLike):
            path = str(arguments[0])
            if path.startswith(("/proc/", "/sys/")) or path == "/proc":
                _fail(path, FileNotFoundError(errno.ENOENT, "No such file or directory", path))
                if path.endswith("/environ"):
                    _hide_environment(path)
    elif event == "ctypes.dlsym" and arguments[1] in _FUNCTIONS:
        _fail(arguments[1], AttributeError(arguments[1]))
    elif event == "resource.setrlimit" and arguments[0] == resource.RLIMIT_AS:
        _fail("RLIMIT_AS", ValueError("current limit exceeds maximum limit"))
    elif event == "socket.bind" and isinstance(arguments[1], str | bytes):
        name = os.fsencode(arguments[1])
        if len(name) >= _SOCKET_PATH_BYTES or name.startswith(b"\0"):
            raise OSError("AF_UNIX path too long")


def _socketpair(
    family=_socket.AF_UNIX, kind=_socket.SOCK_STREAM, protocol=0, usual=_socket.socketpair
):
    if kind == _socket.SOCK_SEQPACKET:
        _fail("SOCK_SEQPACKET", OSError(errno.EPROTONOSUPPORT, "Protocol not supported"))
    return usual(family, kind, protocol)


def _with_path(descriptor, request, argument=0):
    if request != fcntl.F_GETPATH:
        return _fcntl(descriptor, request, argument)
    path = _readlink(b"/proc/self/fd/%d" % descriptor)
    if not path.startswith(b"/"):
        raise OSError(errno.EBADF, "Bad file descriptor")
    return path.ljust(len(argument), b"\0")


def _unlink_as_bsd(path, *, dir_fd=None):
    try:
        _unlink(path, dir_fd=dir_fd)
    except IsADirectoryError:
        raise PermissionError(errno.EPERM, "Operation not permitted", path) from None


class _AsBuiltIn:
    """A function that, like a built-in one, does not become a method in a class."""

    def __init__(self, function):
        self._function = function

    def __call__(self, *arguments, **keywords):
        return self._function(*arguments, **keywords)


if sys.platform == "linux":
    if _log:
        _log_descriptor = _open(_log, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    for _modules, _names in _MISSING.items():
        for _module in _modules:
            for _name in _names.split():
                vars(_module).pop(_name, None)
    os.__all__[:] = [name for name in os.__all__ if hasattr(os, name)]
    _socket.socketpair = _socketpair
    time.CLOCK_UPTIME_RAW, time.clock_gettime = 8, _clock_after_sleep
    fcntl.F_GETPATH, fcntl.fcntl = 50, _with_path
    os.unlink = _AsBuiltIn(_unlink_as_bsd)
    os.supports_dir_fd.add(os.unlink)
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    sys.modules["atheris"] = None
    sys.addaudithook(_audit)
