"""How every command ends: 0 or the command's own code, one line for a mistake, 70 for our bug."""

from __future__ import annotations

import errno
import io
import os
import sys
import traceback
from collections.abc import Sequence

import click

from fuzzfarm.targets.support import descriptors, masking, output_streams
from fuzzfarm.targets.support.errors import FarmError

SHRUNK = 4
"""A corpus was not restored, or not all of it."""
BROKEN = 70
"""Our own code failed."""
INTERRUPTED = 130
"""Ctrl-C, as shells say it."""
NOBODY_READS = 141
"""The reader of stdout went away (`triage list | head -1`), as shells say it."""


_FULL = (errno.ENOSPC, errno.EDQUOT)
_ELSEWHERE = "or choose another place, as with --home DIR"
_REMEDIES = {
    **dict.fromkeys((errno.EACCES, errno.EPERM), f"give this user the right, {_ELSEWHERE}"),
    errno.EROFS: f"mount it for writing, {_ELSEWHERE}",
    errno.EIO: f"check the disk, {_ELSEWHERE}",
    errno.EFBIG: "raise the limit: ulimit -f",
    **dict.fromkeys((errno.EMFILE, errno.ENFILE), "raise the limit: ulimit -n"),
}
"""Errors of the system that the surroundings cause → what helps."""


class Broke(Exception):
    """A child hit a bug of the farm's own; its traceback is the message."""


def is_full(error: Exception) -> bool:
    """Whether the error, or a child's that it tells of, is that nothing can be written any more."""
    last = str(error).rstrip().rpartition("\n")[2]
    return any(f"[Errno {number}]" in last for number in _FULL)


def mishap(error: Exception) -> str:
    """A line for an error, also a child's, that the surroundings are to blame for; else empty."""
    last = str(error).rstrip().rpartition("\n")[2]
    if isinstance(error, FarmError):
        return last
    if is_full(error):
        return f"the disk is full: {last}; make room, or choose another with --home DIR"
    if "No usable temporary directory" in last:
        return "there is no folder for temporary files that can be written: set TMPDIR"
    if isinstance(error, FileNotFoundError) and not os.lstat(os.curdir).st_nlink:
        return "the working directory was removed: change to one that exists"
    remedies = (text for number, text in _REMEDIES.items() if f"[Errno {number}]" in last)
    return next((f"{last.partition('] ')[2]}; {text}" for text in remedies), "")


def run(command: click.Command, args: Sequence[str] | None = None) -> int:
    """Run a command line (default: this process's) and return the exit code; never raises.

    An int that a command returns is its exit code. A `FarmError` becomes one line on stderr and its
    `exit_code`, as does a `mishap`; wrong use is 2; any other exception is our bug: a traceback
    and 70. Everything that it prints is masked and escaped (see `streams`).
    """
    descriptors.open_closed_streams()
    if isinstance(sys.stdout, io.TextIOWrapper):  # a terminal that cannot show a letter is no bug
        sys.stdout.reconfigure(errors="backslashreplace")
    with output_streams.guarded():
        return _exit_code(command, args)


def _exit_code(command: click.Command, args: Sequence[str] | None) -> int:
    name, stdout = command.name or "fuzz", sys.stdout
    try:
        masking.begin()
        code = command.main(
            args=None if args is None else list(args), prog_name=name, standalone_mode=False
        )
        sys.stdout.flush()
    except FarmError as mistake:
        _say(f"{name}: {' '.join(str(mistake).split())}")
        return mistake.exit_code
    except click.ClickException as mistake:
        mistake.show()
        return mistake.exit_code
    except (KeyboardInterrupt, click.Abort) as stop:
        if not isinstance(stop.__cause__, EOFError):  # click makes an Abort of both
            return INTERRUPTED
        return _broken(name)
    except BrokenPipeError:
        return _nobody_reads()
    except SystemExit as leave:
        if sys.stdout is not stdout:  # click wraps it when the reader is gone, then exits with 1
            return _nobody_reads()
        return leave.code if isinstance(leave.code, int) else int(leave.code is not None)
    except Exception as error:  # the last place that can tell our bug from everything else
        if told := mishap(error):
            _say(f"{name}: {told}")
            _drop_unwritten()
            return FarmError.exit_code
        return _broken(name)
    return code if isinstance(code, int) else 0


def _broken(name: str) -> int:
    traceback.print_exc()
    _say(f"{name}: this is a bug of the farm, not of what it tests; please report the lines above")
    return BROKEN


def _drop_unwritten() -> None:
    """Give up output that its disk does not take, of which Python would complain at exit."""
    try:
        sys.stdout.flush()
    except OSError:
        _nobody_reads()


def _nobody_reads() -> int:
    """What is still buffered has nowhere to go; without this Python complains at exit."""
    descriptors.discard(sys.stdout.fileno())
    return NOBODY_READS


def _say(line: str) -> None:
    """One line on stderr; it may repeat what a damaged file says, which must not move a cursor."""
    letters = (
        letter if letter.isprintable() else letter.encode("unicode_escape").decode("ascii")
        for letter in masking.mask(line)
    )
    try:
        click.echo("".join(letters), err=True)
    except OSError:  # the exit code still tells it
        descriptors.discard(sys.stderr.fileno())
