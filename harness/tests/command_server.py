"""Runs the commands of tests as forks of a process that has imported them already.

Importing takes half a second, which is most of a short command. Each fork still has its own process
group, environment, folder and streams, and its workers start as usual. Tests of start-up, signals
and installation use real processes instead, and so does any command that `can_fork` rejects.
"""

from __future__ import annotations

import atexit
import contextlib
import gc
import importlib
import json
import os
import pathlib
import resource
import select
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence

from fuzzfarm.harness.support import early_start

PROGRAMS = {"fuzz": "harness", "triage": "triage", "reports": "reports"}
"""The package of each program."""
PRELOADED = (
    "fuzzfarm.harness.runs.supervisor",
    "fuzzfarm.harness.runs.account",
    "fuzzfarm.harness.runs.corpus_replay",
    "fuzzfarm.harness.events.event_log",
    "fuzzfarm.harness.output.console",
    "fuzzfarm.harness.output.group_description",
    "fuzzfarm.harness.engines.source_digest",
    "fuzzfarm.harness.engines.registry",
    "fuzzfarm.harness.planning.project_python.switch",
    "packaging.requirements",
    "fuzzfarm.harness.engines.atheris.engine",
    "fuzzfarm.harness.engines.programs.engine",
    "fuzzfarm.harness.engines.choices.engine",
    "fuzzfarm.harness.engines.libfuzzer.engine",
    "fuzzfarm.harness.engines.go.engine",
    "fuzzfarm.harness.engines.wire.engine",
    "fuzzfarm.harness.planning.unmatched_settings",
    "fuzzfarm.harness.planning.unused_parts",
    "fuzzfarm.harness.corpora.inheritance",
    "fuzzfarm.targets.support.secrets.local_secrets",
)
"""The modules that many commands import only once they run."""
_READ_AT_START = (
    "PYTHON",
    "LD_",
    "LC_",
    "LANG",
    "TZ",
    "ASAN_",
    "FUZZ_P",
    "FUZZ_C",
    "FUZZ_DEADLINE_FACTOR",
)
"""The prefixes of the environment variables that a process reads before its imports are done."""
_LOCATE_CACHE = ("HOME", "XDG_", "TMP")
"""The prefixes of those that locate the code cache, unless PYTHONPYCACHEPREFIX does."""
_SAME_IN_ALL_TESTS = (
    "PYTHONPYCACHEPREFIX",
    "PYTHONDONTWRITEBYTECODE",
    "PYTHONHASHSEED",
    "FUZZ_DEADLINE_FACTOR",
)
_LIMITS = (resource.RLIMIT_NOFILE, resource.RLIMIT_AS, resource.RLIMIT_FSIZE, resource.RLIMIT_NPROC)
_MAX_REQUEST_BYTES = 1 << 20

cpu_s = 0.0
"""The CPU time of the commands that have ended, which are no children of this process."""
_servers: dict[tuple[tuple[str, str], ...], tuple[subprocess.Popen, socket.socket]] = {}
_lock = threading.Lock()


def _inherited() -> tuple[object, ...]:
    """Return the state of this process that a real child would inherit, and that tests change."""
    cores = os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else None
    return cores, *map(resource.getrlimit, _LIMITS)


_INHERITED_AT_START = _inherited()


def can_fork(variables: Mapping[str, str]) -> bool:
    """Return whether a fork behaves like a new process with these environment variables."""
    usual = {name: os.environ.get(name) for name in (*_SAME_IN_ALL_TESTS, "HOME")}
    usual["PYTHONPATH"] = early_start.ROOT
    is_usual = all(usual.get(name) == value for name, value in _start_variables(variables))
    # macOS does not support forking after some of the imports.
    return is_usual and sys.platform == "linux" and _inherited() == _INHERITED_AT_START


def _start_variables(variables: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    prefixes = _READ_AT_START + (() if "PYTHONPYCACHEPREFIX" in variables else _LOCATE_CACHE)
    names = (name for name in variables if name.startswith(prefixes))
    return tuple((name, variables[name]) for name in sorted(names))


class Forked:
    """A running command, with the part of `subprocess.Popen` that the tests use."""

    def __init__(
        self, words: Sequence[str], folder: os.PathLike[str], variables: Mapping[str, str]
    ) -> None:
        """Start a command such as `["fuzz", "list"]` in its own process group."""
        self.args, self.returncode = list(words), None
        (stdout, their_stdout), (stderr, their_stderr) = os.pipe(), os.pipe()
        self._status, their_status = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self._output = {stdout: bytearray(), stderr: bytearray()}
        self._open = {stdout, stderr}
        request = [[*map(os.fspath, words)], str(pathlib.Path(folder).absolute()), dict(variables)]
        theirs = [their_stdout, their_stderr, their_status.detach()]
        with _lock:
            socket.send_fds(_server_for(variables), [json.dumps(request).encode()], theirs)
        for fd in theirs:
            os.close(fd)
        answer = self._status.recv(64)
        assert answer, "the command server has failed; see its output on stderr"
        self.pid = int(answer)

    def poll(self) -> int | None:
        """Return the exit code, or None if the command still runs."""
        self._advance(0.0)
        return self.returncode

    def terminate(self) -> None:
        """Send SIGTERM to the command."""
        if self.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGTERM)

    def communicate(self, timeout: float | None = None) -> tuple[str, str]:
        """Wait until the command has ended and its streams are closed, and return their text."""
        end_s = time.monotonic() + (timeout or 0.0)
        while self._open or self.returncode is None:
            left_s = None if timeout is None else end_s - time.monotonic()
            if left_s is not None and left_s <= 0:
                raise subprocess.TimeoutExpired(self.args, timeout)
            self._advance(left_s)
        stdout, stderr = (data.decode() for data in self._output.values())
        return _with_plain_newlines(stdout), _with_plain_newlines(stderr)

    def _advance(self, timeout_s: float | None) -> None:
        """Wait for output or for the exit, and take whatever has arrived."""
        global cpu_s  # noqa: PLW0603 - it is a total for the process
        poller = select.poll()
        for fd in (*self._open, *([self._status] if self.returncode is None else [])):
            poller.register(fd, select.POLLIN)
        for fd, _ in poller.poll(None if timeout_s is None else timeout_s * 1000):
            if fd not in self._open:
                with self._status:
                    self.returncode, used_s = json.loads(self._status.recv(64))
                cpu_s += used_s
            elif data := os.read(fd, 1 << 16):
                self._output[fd] += data
            else:
                self._open.remove(fd)
                os.close(fd)


def _with_plain_newlines(text: str) -> str:
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _server_for(variables: Mapping[str, str]) -> socket.socket:
    """Return the socket of the server that has started with the same variables."""
    key = _start_variables(variables)
    if key not in _servers:
        ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        program = f"from {__name__} import serve; serve({theirs.fileno()})"
        with theirs:
            process = subprocess.Popen(
                [sys.executable, "-P", "-c", program],
                env=dict(key),
                cwd="/",
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
                process_group=0,
            )
        _servers[key] = process, ours
        atexit.register(process.wait)
        atexit.register(ours.close)
        atexit.register(ours.shutdown, socket.SHUT_RDWR)  # a fork of this process may have a copy
    return _servers[key][1]


def serve(descriptor: int) -> None:
    """Import the commands, and run each request in a fork. Return when the socket is closed."""
    _preload()
    with socket.socket(fileno=descriptor) as control:
        while (request := _next_command(control)) is None:
            pass
    words, folder, variables = request
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(variables)
    sys.argv[:] = words
    for name, fd in (("stdout", 1), ("stderr", 2)):
        before = getattr(sys, name)
        buffering = 1 if name == "stderr" else -1
        stream = os.fdopen(fd, "w", buffering, before.encoding, before.errors, closefd=False)
        setattr(sys, name, stream)
        setattr(sys, f"__{name}__", stream)
    importlib.invalidate_caches()
    tempfile.tempdir = None
    code = importlib.import_module(f"fuzzfarm.{PROGRAMS[words[0]]}.cli").main()
    # Python's own shutdown would free every object, and so copy all of the server's memory.
    threading._shutdown()
    atexit._run_exitfuncs()
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(code)


def _preload() -> None:
    from fuzzfarm.harness.workers import startup

    startup.begin()
    from fuzzfarm.harness.commands import VERBS, fuzz
    from fuzzfarm.reports.command_group import reports
    from fuzzfarm.triage.command_group import triage

    for group, verbs in ((fuzz, VERBS), (triage, None), (reports, None)):
        for verb in verbs or group.list_commands(None):
            group.get_command(None, verb)
    for name in PRELOADED:
        importlib.import_module(name)
    gc.freeze()


def _next_command(control: socket.socket) -> list | None:
    """Fork for the next request. Return it in the command's process, and None in the server."""
    data, fds, _, _ = socket.recv_fds(control, _MAX_REQUEST_BYTES, 3)
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    if not data:
        os._exit(0)
    stdout, stderr, status = fds
    if os.fork():
        for fd in fds:
            os.close(fd)
        return None
    # This process stands in for the test as the command's parent.
    if (pid := os.fork()) == 0:
        os.setpgid(0, 0)
        os.write(status, str(os.getpid()).encode())
        os.dup2(stdout, 1)
        os.dup2(stderr, 2)
        for fd in fds:
            os.close(fd)
        return json.loads(data)
    try:
        os.close(stdout)
        os.close(stderr)
        _, code, usage = os.wait4(pid, 0)
        result = [os.waitstatus_to_exitcode(code), round(usage.ru_utime + usage.ru_stime, 3)]
        os.write(status, json.dumps(result).encode())
    finally:
        os._exit(0)
