"""Starts the farm's Python children, as forks of a template or as new interpreters.

`templates` decides when a fork is as good as a new interpreter. A server's command is executed by
its guardian, which starts here. It never comes from a template, which is outside the sandbox.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from typing import IO, TypeAlias, TypedDict, Unpack

from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import running, templates
from fuzzfarm.targets.support.processes.template_server import ForkRequest

Stream: TypeAlias = int | IO[bytes] | None
Child: TypeAlias = "subprocess.Popen[bytes] | ForkedChild"


class Options(TypedDict, total=False):
    """The supported options of `subprocess.Popen`. Unlike there, stdin is empty by default."""

    env: Mapping[str, str] | None
    cwd: str | os.PathLike[str] | None
    stdin: Stream
    stdout: Stream
    stderr: Stream
    pass_fds: Sequence[int]
    process_group: int
    start_new_session: bool


def module_command(module: str, *arguments: str, python: str = sys.executable) -> tuple[str, ...]:
    """Return the command that runs a module of the farm, such as a reference server."""
    # Without -P, a file in the working directory could hide one of our imports.
    return (python, "-P", "-m", module, *arguments)


def python_variables(path: Sequence[str] = ()) -> dict[str, str]:
    """Return the environment variables with which a child imports from `path`.

    `path` defaults to this process's `sys.path`. The child also shares our bytecode cache.
    """
    found = {"PYTHONPATH": os.pathsep.join(folder for folder in path or sys.path if folder)}
    if sys.pycache_prefix is not None and not sys.dont_write_bytecode:
        found |= {"PYTHONPYCACHEPREFIX": sys.pycache_prefix, "PYTHONDONTWRITEBYTECODE": ""}
    return found


def start(
    command: Sequence[str],
    *,
    tag: int | None = None,
    may_fork: bool = True,
    **options: Unpack[Options],
) -> Child:
    """Start a child of this process. Raise OSError if that fails.

    `tag` marks the child and its descendants; see `Platform.tag`. Without `may_fork`, the child is
    always a new interpreter.
    """
    options.setdefault("stdin", subprocess.DEVNULL)
    if may_fork and (forked := _fork(command, tag, options)):
        return forked
    child = subprocess.Popen(command, **options)
    if tag is not None:
        host.tag(child.pid, tag)
    return child


def run(
    command: Sequence[str],
    timeout_s: float,
    data: bytes = b"",
    *,
    tag: int | None = None,
    **options: Unpack[Options],
) -> running.Finished:
    """Run a child with `data` on its stdin, and return its exit code and its output.

    Raise OSError or subprocess.TimeoutExpired if it cannot finish. It is then killed together with
    its descendants. `tag` is as for `start`.
    """
    # Unlike pipes, files never block the child, and a daemon that keeps them open delays nothing.
    with _memory_file() as stdin, _memory_file() as stdout, _memory_file() as stderr:
        if data:
            stdin.write(data)
            stdin.seek(0)
            options["stdin"] = stdin
        options["stdout"] = stdout
        options["stderr"] = stderr
        child = start(command, tag=tag, **options)
        try:
            _await_exit(child.pid, timeout_s)
        except BaseException:
            running.send([child.pid, *host.descendants(child.pid)], signal.SIGKILL)
            running.send_group(child.pid, signal.SIGKILL)
            raise
        finally:
            code = child.wait()
        stdout.seek(0)
        stderr.seek(0)
        return running.Finished(code, stdout.read(), stderr.read())


class ForkedChild:
    """A fork of a template that this process has adopted, with a part of `Popen`'s interface."""

    def __init__(self, pid: int, pipes: Mapping[int, IO[bytes]]) -> None:
        self.pid = pid
        self.stdin = pipes.get(0)
        self.stdout = pipes.get(1)
        self.stderr = pipes.get(2)
        self.returncode: int | None = None

    def poll(self) -> int | None:
        """Return the exit code (negative for a signal), or None while the child is running."""
        if self.returncode is None:
            self._reap(os.WNOHANG)
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the exit code. Raise subprocess.TimeoutExpired after `timeout` seconds."""
        while self.returncode is None:
            if timeout is not None:
                _await_exit(self.pid, timeout)
            self._reap(0)
        return self.returncode

    def send_signal(self, number: int) -> None:
        """Send a signal, unless the child has exited."""
        if self.poll() is None:
            running.send([self.pid], number)

    def terminate(self) -> None:
        """Send SIGTERM."""
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        """Send SIGKILL."""
        self.send_signal(signal.SIGKILL)

    def _reap(self, flags: int) -> None:
        try:
            pid, status = os.waitpid(self.pid, flags)
        except ChildProcessError:  # the status is lost if SIGCHLD is ignored; Popen reports 0, too
            pid = self.pid
            status = 0
        if pid:
            self.returncode = os.waitstatus_to_exitcode(status)


def _await_exit(pid: int, timeout_s: float) -> None:
    """Wait for a child without reaping it. Raise subprocess.TimeoutExpired if it takes too long."""
    with contextlib.suppress(ProcessLookupError), contextlib.closing(host.exit_of(pid)) as end:
        if not end.wait(max(timeout_s, 0.0)):
            raise subprocess.TimeoutExpired("python", timeout_s)


def _memory_file() -> IO[bytes]:
    return os.fdopen(host.memory_file("stream"), "r+b")


def _fork(command: Sequence[str], tag: int | None, options: Options) -> ForkedChild | None:
    """Return the child as a fork of a template, or None if it has to be a new interpreter."""
    if options.get("start_new_session"):
        return None
    variables = options.get("env")
    template = templates.find(command, os.environ if variables is None else variables)
    if template is None:
        return None
    with contextlib.ExitStack() as ours, contextlib.ExitStack() as theirs:
        descriptors, pipes = _open_streams(options, ours, theirs)
        request = ForkRequest(
            arguments=list(command[len(template.program) :]),
            numbers=list(descriptors),
            group=options.get("process_group", os.getpgrp()),
            tag=tag,
        )
        # A descriptor names even a working directory that has been removed.
        folder = os.open(options.get("cwd") or ".", os.O_PATH | os.O_DIRECTORY)
        theirs.callback(os.close, folder)
        pid = template.fork(request, [folder, *descriptors.values()])
        if pid is None:
            return None
        ours.pop_all()
    return ForkedChild(pid, pipes)


def _open_streams(
    options: Options, ours: contextlib.ExitStack, theirs: contextlib.ExitStack
) -> tuple[dict[int, int], dict[int, IO[bytes]]]:
    """Return the child's descriptors and our ends of its pipes, by their numbers in the child."""
    descriptors = {number: number for number in options.get("pass_fds", ())}
    pipes: dict[int, IO[bytes]] = {}
    streams = (options.get("stdin"), options.get("stdout"), options.get("stderr"))
    for number, stream in enumerate(streams):
        if stream is None:
            descriptors[number] = number
        elif stream == subprocess.STDOUT:
            descriptors[number] = descriptors[1]
        elif stream == subprocess.DEVNULL:
            descriptors[number] = os.open(os.devnull, os.O_RDWR)
            theirs.callback(os.close, descriptors[number])
        elif stream == subprocess.PIPE:
            reader, writer = os.pipe()
            if number == 0:
                descriptors[number] = reader
                pipes[number] = ours.enter_context(os.fdopen(writer, "wb"))
            else:
                descriptors[number] = writer
                pipes[number] = ours.enter_context(os.fdopen(reader, "rb"))
            theirs.callback(os.close, descriptors[number])
        else:
            descriptors[number] = stream if isinstance(stream, int) else stream.fileno()
    return descriptors, pipes
