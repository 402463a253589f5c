"""Maps the outcome of a command to an exit code and an error message.

A user error is printed as one line. An internal error prints a traceback and exits with code 70.
"""

from __future__ import annotations

import contextlib
import errno
import io
import os
import sys
import traceback
from collections.abc import Sequence
from typing import NamedTuple

import click

from fuzzfarm.harness.support import json_errors
from fuzzfarm.targets.support import deadlines, descriptors, output_streams
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.output_streams import Guard
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.support.spelling import ambiguity

SHRUNK = 4
"""Exit code for a corpus that could not be restored completely."""
BROKEN = 70
"""Exit code for a bug in fuzzfarm itself."""
INTERRUPTED = 130
"""Exit code after Ctrl-C, by shell convention."""
NOBODY_READS = 141
"""Exit code when stdout's reader has exited (`triage list | head -1`), by shell convention."""

_INTERRUPTION = "the command was interrupted"
_OUR_BUG = "this is a bug in fuzzfarm, not in the code under test; please report the traceback"
_FULL = (errno.ENOSPC, errno.EDQUOT)
_ELSEWHERE = "or choose another location, e.g. with --home DIR"
_REMEDIES = {
    **dict.fromkeys((errno.EACCES, errno.EPERM), f"give this user permission, {_ELSEWHERE}"),
    errno.EROFS: f"remount the file system as writable, {_ELSEWHERE}",
    errno.EIO: f"check the disk, {_ELSEWHERE}",
    errno.EFBIG: "raise the file size limit with ulimit -f",
    **dict.fromkeys((errno.EMFILE, errno.ENFILE), "raise the limit on open files with ulimit -n"),
}
"""The suggested fix for each `errno` that is caused by the user's system."""


class InternalError(Exception):
    """A child process hit a bug in fuzzfarm. The message is the child's traceback."""


class _Ending(NamedTuple):
    """The report of an error. Only a bug in fuzzfarm has a traceback."""

    message: str
    exit_code: int
    trace: str = ""


def is_full(error: Exception) -> bool:
    """Return whether the error, or the child's error that it wraps, means that the disk is full."""
    last = str(error).rstrip().rpartition("\n")[2]
    return any(f"[Errno {number}]" in last for number in _FULL)


def system_problem(error: Exception) -> str:
    """Return a one-line message for an error that is not a bug in fuzzfarm, or else "".

    Such errors include a full disk and missing permissions, also when a child process hit them.
    """
    last = str(error).rstrip().rpartition("\n")[2]
    if isinstance(error, FarmError):
        return last
    if is_full(error):
        return f"the disk is full: {last}; free some space, or choose another disk with --home DIR"
    if "No usable temporary directory" in last:
        return "there is no writable folder for temporary files: set TMPDIR"
    if isinstance(error, FileNotFoundError) and not os.lstat(os.curdir).st_nlink:
        return "the working directory was removed: change to one that exists"
    remedies = (text for number, text in _REMEDIES.items() if f"[Errno {number}]" in last)
    return next((f"{last.partition('] ')[2]}; {text}" for text in remedies), "")


def run(command: click.Command, args: Sequence[str] | None = None) -> int:
    """Run a click command with `args` (default: `sys.argv`) and return its exit code.

    This function never raises. If the command returns an int, that is the exit code. A `FarmError`,
    or a system error that `system_problem` recognizes, is printed as one line on stderr and exits
    with the error's code. A usage error exits with code 2. Any other exception is a bug in
    fuzzfarm, which prints a traceback and exits with code 70. If the arguments ask for JSON, each
    error is also printed on stdout. All output is masked and escaped (see `output_streams`).
    """
    name = command.name or "fuzz"
    arguments = sys.argv[1:] if args is None else args
    with _guarded_streams() as (stdout, stderr):
        code = _exit_code(command, name, arguments)
        is_unanswered = code not in (0, NOBODY_READS) and not stdout.last_line
        if is_unanswered and json_errors.is_wanted(name, arguments):
            # The command has printed its own message, and returned the code.
            message = stderr.last_line.removeprefix(f"{name}: ") or "the command has failed"
            json_errors.report(_INTERRUPTION if code == INTERRUPTED else message, code)
        return code


def report_early(name: str, arguments: Sequence[str], error: BaseException) -> int:
    """Report an error from before a command's start as `run` would, and return the exit code."""
    with _guarded_streams():
        return _report(name, arguments, error)


def _guarded_streams() -> contextlib.AbstractContextManager[tuple[Guard, Guard]]:
    descriptors.open_closed_streams()
    if isinstance(sys.stdout, io.TextIOWrapper):  # the terminal may not support every character
        sys.stdout.reconfigure(errors="backslashreplace")
    return output_streams.guarded()


def _exit_code(command: click.Command, name: str, arguments: Sequence[str]) -> int:
    stdout = sys.stdout
    try:
        masking.begin()
        _require_valid_deadline_factor()
        code = command.main(args=list(arguments), prog_name=name, standalone_mode=False)
        sys.stdout.flush()
    except BrokenPipeError:
        return _discard_stdout()
    except SystemExit as leave:
        # On a broken pipe, click wraps stdout and then exits with code 1.
        if sys.stdout is not stdout:
            return _discard_stdout()
        return leave.code if isinstance(leave.code, int) else int(leave.code is not None)
    except (Exception, KeyboardInterrupt) as error:
        return _report(name, arguments, error)
    return code if isinstance(code, int) else 0


def _report(name: str, arguments: Sequence[str], error: BaseException) -> int:
    """Print the error that has ended a command, and return the exit code."""
    if isinstance(error, click.BadParameter) and (problem := _ambiguity(error, arguments)):
        error = click.BadParameter(problem, error.ctx, error.param)
    message, code, trace = _described(error, arguments)
    # JSON comes first, so that the last line of a log with both streams is the readable one.
    if json_errors.is_wanted(name, arguments):
        json_errors.report(message, code, trace)
    if isinstance(error, click.ClickException):
        error.show()
    elif trace:
        sys.stderr.write(trace)
        _print_error(f"{name}: {message} above")
    elif code != INTERRUPTED:
        _print_error(f"{name}: {message}")
    _drop_unwritten()
    return code


def _ambiguity(error: click.BadParameter, arguments: Sequence[str]) -> str:
    """Return both readings of a number that click has rejected, if it has two."""
    if error.param is None or error.param.type.name.split()[0] not in ("integer", "float"):
        return ""
    values = (word.rpartition("=")[2] for word in arguments)
    return next((ambiguity(value) for value in values if repr(value) in error.message), "")


def _described(error: BaseException, arguments: Sequence[str]) -> _Ending:
    if isinstance(error, FarmError):
        return _Ending(_in_users_terms(" ".join(str(error).split()), arguments), error.exit_code)
    if isinstance(error, click.ClickException):
        return _Ending(error.format_message(), error.exit_code)
    is_end_of_input = isinstance(error.__cause__, EOFError)  # click raises Abort for that too
    if isinstance(error, KeyboardInterrupt | click.Abort) and not is_end_of_input:
        return _Ending(_INTERRUPTION, INTERRUPTED)
    if isinstance(error, Exception) and (problem := system_problem(error)):
        return _Ending(problem, FarmError.exit_code)
    return _Ending(_OUR_BUG, BROKEN, "".join(traceback.format_exception(error)))


def _require_valid_deadline_factor() -> None:
    if problem := deadlines.problem():
        raise FarmError(problem)


def _in_users_terms(message: str, arguments: Sequence[str]) -> str:
    """Return a message without internal names of jobs, unless the user has typed such a name."""
    if "://" not in message:
        return message
    from fuzzfarm.targets.discovery.own_code import with_short_names  # it would delay every start

    if any(with_short_names(word) != word for word in arguments):
        return message
    return with_short_names(message)


def _drop_unwritten() -> None:
    """Discard buffered output that cannot be written, so that Python does not warn at exit."""
    try:
        sys.stdout.flush()
    except OSError:
        _discard_stdout()


def _discard_stdout() -> int:
    """Discard stdout after its reader has exited, so that Python does not warn at exit."""
    descriptors.discard(sys.stdout.fileno())
    return NOBODY_READS


def _print_error(line: str) -> None:
    """Print one line on stderr.

    Control characters are escaped, because the line may quote a damaged file.
    """
    chars = (
        char if char.isprintable() else char.encode("unicode_escape").decode("ascii")
        for char in masking.mask(line)
    )
    try:
        click.echo("".join(chars), err=True)
    except OSError:  # the exit code still reports the failure
        descriptors.discard(sys.stderr.fileno())
