"""Starts a server on a free port, waits until it is ready, and explains a failed start."""

from __future__ import annotations

import contextlib
import dataclasses
import errno
import os
import pathlib
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.support.processes.log import Log
from fuzzfarm.targets.support.processes.tree import ProcessTree
from fuzzfarm.targets.support.user_code import relocated
from fuzzfarm.targets.toolkit import blocked_calls
from fuzzfarm.targets.toolkit.servers import loaded_files, private_files
from fuzzfarm.targets.toolkit.servers.observation import Observed
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, filled
from fuzzfarm.targets.toolkit.world.process import TRIES, StartError, free_port, listens

Ready = Callable[[int], bool]
"""A function that returns whether the server on a port is ready. An OSError means "not yet"."""
Launch = Callable[[int], tuple[Sequence[str], Mapping[str, str]]]
"""A function that takes a port, and returns a command line and additional variables."""

_DEFAULTS: Final = {"RUST_BACKTRACE": "1", "PYTHONUNBUFFERED": "1", "PYTHONFAULTHANDLER": "1"}
"""The variables that make runtimes print their reports at once and with a stack."""
_SANITIZERS: Final = {
    "ASAN_OPTIONS": "detect_leaks=0:handle_abort=1:handle_sigill=1",
    "UBSAN_OPTIONS": "print_stacktrace=1",
    "MSAN_OPTIONS": "handle_abort=1",
    "TSAN_OPTIONS": "handle_abort=1",
}
"""The options that the user's own may override."""
_REQUIRED: Final = "log_path=stderr:color=never:print_summary=1"
_TAKEN: Final = re.compile(r"(?i)address (?:already )?in use|EADDRINUSE|AddrInUse")
_DENIED: Final = re.compile(
    r"(?i)permission denied|read-only file system|readonly database|unable to open database"
)
_EXCEPTION: Final = re.compile(r"Traceback \(most recent call last\):\n(?: .*\n)+((?:.+\n?){1,3})")
_EXPLANATIONS: Final = tuple(
    re.compile(pattern, re.MULTILINE)
    for pattern in (
        r"^ *\^+\n\n(?P<line>[\w\[].+)(?=(?:\n.*)*\nNode\.js v)",  # an uncaught error
        r"^\w*Error(?: \[\w+\])?: .+(?=\n(?:.*\n){0,20}? +at )",  # one that the code prints
        r"^(?:panic|fatal error): .+",  # Go
        r"^thread .* (?P<line>panicked at .+\n.+)",  # Rust
        r"^ *\^+\n\n?(?P<line>\w*Error\b.*: .+)",  # a syntax error in Python or JavaScript
        r"^ *\^+\n(?P<line>.+)\n\(Use `node --trace-uncaught",  # a thrown value without a stack
        r"^.*\berror TS\d+: .+|^\S+\.go:\d+:\d+: .+",  # the compilers of TypeScript and Go
        r"^npm (?:error|ERR!) (?!(?:code|errno|syscall|path|command|Lifecycle)\b)\S.+",
        r"^\W*ERR_PNPM_.+|^error (?!Command failed).+",  # pnpm and Yarn
        r"^error(?:\[\w+\])?: .+(?:\n\nCaused by:\n.+)?",  # Cargo
    )
)
"""The lines that explain a failure and that further output follows."""
_COLOUR: Final = re.compile(r"\x1b\[[\d;]*[mK]")
SHOWN_CHARACTERS: Final = 400


class NotStarted(StartError):
    """A server did not start. `cause` and `fix` are phrases for one line."""

    def __init__(self, cause: str, fix: str) -> None:
        super().__init__(cause)
        self.cause = cause
        self.fix = fix


def command_line(words: Sequence[str], values: Mapping[str, object]) -> list[str]:
    """Return a command with its placeholders filled. A program's path starts at `{project}`."""
    program, *arguments = (filled(relocated(word), values) for word in words)
    path = pathlib.Path(str(values["project"]), program)
    return [str(path) if os.sep in program else program, *arguments]


def start(
    tree: ProcessTree,
    settings: ServerSettings,
    launch: Launch,
    ready: Ready = listens,
    log: str = "",
) -> Observed:
    """Start a server, on another port if one is taken meanwhile. Raise NotStarted if that fails.

    `log` is the path of a log file in addition to stdout and stderr.
    """
    logs = [tree.log, *([Log(log)] if log else [])]
    can_mirror = bool(settings.project) and private_files.are_needed()
    for left in reversed(range(TRIES)):
        port = free_port()
        begins = [output.size() for output in logs]
        spawn(tree, settings, launch(port), log)
        if _await_ready(tree, settings.start_seconds, ready, port):
            observed = Observed(tree, port, logs)
            if tree.exit_code() is None and (observed.listeners or not _is_taken(logs, begins)):
                loaded_files.note_executables(tree)
                return observed
        problem = explained(tree, settings, _output(logs, begins))
        tree.kill()
        if can_mirror and _DENIED.search(_output(logs, begins)):
            folder = private_files.mirror(id(tree), settings.project)
            can_mirror = False
            settings = dataclasses.replace(settings, project=folder)
        elif not left or not _is_taken(logs, begins):
            break
    raise problem


def complete(
    tree: ProcessTree, settings: ServerSettings, launch: tuple[Sequence[str], Mapping[str, str]]
) -> None:
    """Run a command to its end. Raise NotStarted unless it succeeds within `start_seconds`."""
    begin = tree.log.size()
    spawn(tree, settings, launch)
    if all(tree.exit_code() is None for _ in waits.polls(settings.start_seconds)):
        cause = f"it had not ended after {settings.start_seconds:g} s"
        raise NotStarted(cause, "raise start_seconds")
    if tree.exit_code() != 0:
        raise explained(tree, settings, _output([tree.log], [begin]))


def last_words(output: str) -> str:
    """Return the error with which a process has ended, or else its last lines, as one line."""
    output = _COLOUR.sub("", output)
    if exceptions := _EXCEPTION.findall(output):
        return " ".join(exceptions[-1].split())[:SHOWN_CHARACTERS]
    for pattern in _EXPLANATIONS:
        if found := pattern.search(output):
            return " ".join(found[found.lastgroup or 0].split())[:SHOWN_CHARACTERS]
    return " ".join(" ".join(output.strip().splitlines()[-3:]).split())[-SHOWN_CHARACTERS:]


def spawn(
    tree: ProcessTree,
    settings: ServerSettings,
    launch: tuple[Sequence[str], Mapping[str, str]],
    log: str = "",
    stdout: str = "",
) -> None:
    """Start a command with the variables that make its reports readable, or raise NotStarted."""
    command, additional = launch
    variables = {**_DEFAULTS, **os.environ, **additional}
    for name, options in _SANITIZERS.items():
        variables[name] = ":".join(filter(None, (options, variables.get(name), _REQUIRED)))
    variables |= loaded_files.variables(command, variables)
    if settings.project and private_files.are_needed():
        variables |= private_files.variables(id(tree), variables)
    own_logs = [log] if settings.log.startswith("{dir}") and log else []
    try:
        folder = settings.project or "/"
        tree.start(command, variables, folder, settings.memory_mib, own_logs, stdout=stdout)
    except OSError as error:
        program = command[0]
        if error.errno != errno.ENOENT:
            fix = "name a program, or a script with a #! line, and make it executable"
        elif pathlib.Path(settings.project, program).is_file():
            is_path = os.sep in program
            fix = "install the interpreter that it names" if is_path else f"write ./{program}"
        else:
            fix = "build or install it, or correct the command"
        raise NotStarted(f"{program}: {error.strerror}", fix) from None


def _await_ready(tree: ProcessTree, seconds: float, ready: Ready, port: int) -> bool:
    for _ in waits.polls(seconds):
        if tree.exit_code() is not None or blocked_calls.observer.blocked_at_start():
            break
        with contextlib.suppress(OSError):
            if ready(port):
                return True
    return False


def _output(logs: Sequence[Log], begins: Sequence[int]) -> str:
    parts = (log.since(begin) for log, begin in zip(logs, begins, strict=True))
    return b"\n".join(parts).decode(errors="replace")


def _is_taken(logs: Sequence[Log], begins: Sequence[int]) -> bool:
    return _TAKEN.search(_output(logs, begins)) is not None


def explained(tree: ProcessTree, settings: ServerSettings, output: str) -> NotStarted:
    """Return the cause and the fix for a command that has ended or has not become ready."""
    code = tree.exit_code()
    last = last_words(output)
    if blocked := blocked_calls.observer.cause_of(StartError(output)):
        cause, _, fix = blocked.partition("; ")
        first = "point it at the backend" if settings.backend else "give it a throwaway `backend`"
        return NotStarted(cause, f"{first}; or, {fix.rpartition('; or, ')[2]}")
    if tree.is_too_big:
        return NotStarted(f"it used more than {settings.memory_mib} MiB", "raise memory_mib")
    if code == 0 and tree.members():
        return NotStarted(
            "it went into the background",
            "keep it in the foreground, as with nginx's `daemon off;` or Redis's `--daemonize no`",
        )
    if _TAKEN.search(output):
        return NotStarted(last, "let it listen only on {port}, which is free")
    if _DENIED.search(output):
        return NotStarted(
            last, "keep its files in {dir}, or allow them with write in [tool.fuzzfarm.sandbox]"
        )
    if code is None:
        cause = f"it was not ready after {settings.start_seconds:g} s"
        fix = "make it listen on 127.0.0.1:{port}, or raise start_seconds"
        return NotStarted(f"{cause}: {last}" if last else cause, fix)
    cause = last or f"it ended with exit code {code} and printed nothing"
    return NotStarted(cause, "check that its command works in the project's folder")
