"""Runs the commands that build the code under test, and explains a failed build in one line.

A build is the user's own command, so it runs outside the sandbox, as it would in a shell. Only
the build of another revision has a `WRAPPER`, which protects the working tree.
"""

from __future__ import annotations

import contextlib
import contextvars
import dataclasses
import fcntl
import itertools
import json
import math
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import IO, Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import running
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.support.user_code import corpus_name
from fuzzfarm.targets.toolkit.binaries import cargo_messages

FOLDER: Final = "builds"
"""The folder in the state directory with the logs and locks of builds."""
WRAPPER: Final = "FUZZ_BUILD_WRAPPER"
"""Internal variable with a command as JSON, which gets the state directory and the build."""
TIMEOUT_S: Final = 3600.0
"""The limit of a build on an ordinary machine. Generated workflows depend on this value."""
_SCALED_TIMEOUT_S: Final = deadlines.scaled(TIMEOUT_S)
QUIET_S: Final = 2.0
"""The time after which a build, or the wait for another command's build, is announced."""
_POLL_S: Final = 0.05
_NOT_FOUND: Final = 127
"""The exit code of a shell that cannot find a program."""
_ERROR: Final = re.compile(
    r"(?:^|: )(?:fatal )?error(?:\[\w+\])?: |^\S+\.go:\d+(?::\d+)?: |undefined reference to"
    r"|: (?:command )?not found$|No such file or directory$|^CMake Error|^make.*: \*\*\* "
    r"|\berror TS\d+: |\[ERROR\] |^\w*Error(?: \[\w+\])?: |^go\.mod:\d+: "
    r"|^npm (?:error|ERR!) (?!code |errno |syscall |path )"
)
_SUMMARY: Final = re.compile(r"error: (?:linking with|failed to run custom build command)")
"""The errors of Cargo that are followed by the output of the tool that has failed."""
_CAUSE: Final = re.compile(r"error: |undefined reference to|cannot find -l")
_COLOUR: Final = re.compile(r"\x1b\[[\d;]*[mK]")


class BuildError(FarmError):
    """A build command failed or timed out. The message names its log."""

    cause = ""
    """The first error in the output, if the command has ended by itself."""


class BuildTimeoutError(BuildError):
    """A build command did not end in time."""


class MissingToolError(MissingError):
    """A compiler or build tool is not installed."""


_deadline_s: contextvars.ContextVar[float] = contextvars.ContextVar("deadline_s", default=math.inf)


@dataclasses.dataclass(frozen=True, slots=True)
class Build:
    """One command that builds code under test."""

    name: str
    """The name of the code in messages, such as `fuzz/`."""
    command: Sequence[str]
    folder: pathlib.Path
    """The command's working directory. Builds with the same name and folder share a lock."""
    variables: Mapping[str, str] = dataclasses.field(default_factory=dict)
    """Environment variables in addition to those of this process."""
    install: str = "install it, or add it to PATH"
    """The advice if the program is missing."""
    timeout_s: float = _SCALED_TIMEOUT_S
    has_result: bool = False
    """Whether stdout is a result for the caller, and not part of the log."""


def in_shell(command: str, folder: pathlib.Path, variables: Mapping[str, str]) -> Build:
    """Return the build for a shell command, which stops at the first failing line."""
    first, *others = command.strip().splitlines()
    name = f"`{first[:60]}{'…' if others or first[60:] else ''}`"
    return Build(name, ("sh", "-ec", command), folder, variables)


def require_program(name: str, purpose: str, install: str) -> str:
    """Return the path of a program. Raise MissingError if it is not on PATH."""
    path = shutil.which(name)
    if path is None:
        raise MissingToolError(f"{purpose} needs {name}, which is not on PATH: {install}")
    return path


@contextlib.contextmanager
def until(deadline_s: float) -> Iterator[None]:
    """End each build in this block at a monotonic time, unless its own timeout comes first."""
    token = _deadline_s.set(deadline_s)
    try:
        yield
    finally:
        _deadline_s.reset(token)


def time_left_s() -> float:
    """Return the seconds until the deadline of `until`, which are infinite outside its block."""
    return max(_deadline_s.get() - time.monotonic(), 0)


def log_of(build: Build, home: pathlib.Path) -> pathlib.Path:
    """Return the file with the output of a build's latest run."""
    return home / FOLDER / f"{corpus_name(build.name, f'{build.folder}/{build.name}')}.log"


def run(build: Build, home: pathlib.Path) -> str:
    """Run a build, and return its stdout if `has_result` is set, or else all its output.

    Raise MissingError if a program is missing, and BuildError if the build fails or times out.
    """
    if "/" not in build.command[0]:
        require_program(build.command[0], f"building {build.name}", build.install)
    build = dataclasses.replace(build, timeout_s=min(build.timeout_s, time_left_s()))
    log = log_of(build, home)
    try:
        log.parent.mkdir(parents=True, exist_ok=True)
        file = log.open("a+b", buffering=0)
    except OSError as error:
        raise FarmError(
            f"the build log {log} cannot be written: {error.strerror}: choose another state "
            "directory with --home DIR"
        ) from error
    with file, _locked(file, build), tempfile.TemporaryFile(dir=log.parent) as result:
        file.truncate(0)
        file.write(os.fsencode(f"$ {shlex.join(build.command)}\n"))
        try:
            code = _execute(build, home, result if build.has_result else file, file)
        finally:
            returned = _text(result if build.has_result else file)
            output = _masked(file)
        if code != 0:
            raise _failure(build, code, output.partition("\n")[2], log)
        return returned


def first_error(output: str) -> str:
    r"""Return the first error of a build's output, or else its last line.

    >>> first_error("warning: unused\nerror[E0425]: no `x`\n --> src/a.rs:2:5\nerror: failed")
    'error[E0425]: no `x` (src/a.rs:2:5)'
    >>> first_error("# rows\n./rows.go:7:2: undefined: x\nFAIL")
    './rows.go:7:2: undefined: x'
    """
    text = _COLOUR.sub("", cargo_messages.as_text(output))
    lines = [line for line in map(str.strip, text.splitlines()) if line]
    for number, line in enumerate(lines):
        if _ERROR.search(line):
            return line[:300] + _details(line, lines[number + 1 :])
    return lines[-1][:300] if lines else "it printed nothing"


def _details(error: str, later: list[str]) -> str:
    """Return the location or the cause that Cargo prints in the lines after an error."""
    if later and later[0].startswith("--> "):
        return f" ({later[0][4:]})"
    pairs = list(itertools.pairwise(later))
    causes = [following for line, following in pairs if " panicked at " in line]
    if _SUMMARY.match(error):
        causes += [line for line in later if _CAUSE.search(line) and not line.startswith("error")]
    # Each cause is deeper than the one before, and the last may lack the name of the file.
    causes += [": ".join([after for line, after in pairs if line == "Caused by:"][-2:])]
    return f": {causes[0].removeprefix('= note: ')[:300]}" if causes[0] else ""


def _failure(build: Build, code: int | None, output: str, log: pathlib.Path) -> FarmError:
    if code is None:
        return BuildTimeoutError(
            f"the build of {build.name} did not end within {round(build.timeout_s, 1):g} s: "
            f"see its log {log}"
        )
    cause = first_error(output)
    message = f"the build of {build.name} failed: {cause}: see its log {log}"
    if code == _NOT_FOUND:
        return MissingError(message)
    error = BuildError(message)
    error.cause = cause
    return error


def _execute(build: Build, home: pathlib.Path, stdout: IO[bytes], stderr: IO[bytes]) -> int | None:
    """Return the exit code of the command, or None if it timed out."""
    variables = {**os.environ, **build.variables}
    wrapper = []
    if WRAPPER in variables:
        wrapper = [*json.loads(variables.pop(WRAPPER)), str(home.resolve())]
    try:
        process = subprocess.Popen(
            [*wrapper, *build.command],
            cwd=build.folder,
            env=variables,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=stderr,
            start_new_session=True,
        )
    except OSError as error:
        raise MissingError(
            f"the build of {build.name} cannot start: {error.filename}: {error.strerror}"
        ) from error
    try:
        with contextlib.suppress(subprocess.TimeoutExpired):
            return process.wait(min(QUIET_S, build.timeout_s))
        announce(f"building {build.name} (log: {stderr.name})")
        with contextlib.suppress(subprocess.TimeoutExpired):
            return process.wait(max(build.timeout_s - QUIET_S, 0))
        return None
    finally:
        if process.poll() is None:
            running.send(host.descendants(process.pid), signal.SIGKILL)  # some leave the group
            running.send_group(process.pid, signal.SIGKILL)
            process.wait()


@contextlib.contextmanager
def _locked(file: IO[bytes], build: Build) -> Iterator[None]:
    began_s = time.monotonic()
    is_announced = False
    while not _try_lock(file):
        waited_s = time.monotonic() - began_s
        if waited_s > build.timeout_s:
            raise FarmError(
                f"another command has been building {build.name} for {waited_s:.0f} s: end it, "
                "and try again"
            )
        if waited_s > QUIET_S and not is_announced:
            announce(f"waiting for another command's build of {build.name}")
            is_announced = True
        time.sleep(_POLL_S)
    try:
        yield
    finally:
        # A daemon that the build started, such as a compiler cache, still has the file open.
        with contextlib.suppress(OSError):
            fcntl.flock(file, fcntl.LOCK_UN)


def _try_lock(file: IO[bytes]) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:  # a file system without locks must not prevent the build
        return not isinstance(error, BlockingIOError)
    return True


def _text(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read().decode(errors="replace")


def _masked(file: IO[bytes]) -> str:
    """Mask and escape a log, and return its text."""
    file.seek(0)
    data = file.read()
    masked = masking.for_log(data)
    if masked != data:
        file.truncate(0)
        file.write(masked)
    return masked.decode(errors="replace")


def announce(line: str) -> None:
    """Print a line about a build to stderr."""
    with contextlib.suppress(OSError):  # a closed stderr is no reason to give up the build
        print(line, file=sys.stderr, flush=True)
