"""`triage fingerprint`: computes the fingerprint of a traceback, a native stack or a log."""

from __future__ import annotations

import os
import pathlib
import re
import signal

import click

from fuzzfarm.harness.failures import server_output
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.failures.masked import Scope, masked, shown_line
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage.log_files import doubt, end
from fuzzfarm.triage.text import safe


@click.command("fingerprint")
@click.argument("files", nargs=-1, required=True, metavar="FILE...", type=pathlib.Path)
@click.option(
    "--died",
    metavar="CAUSE",
    help="Treat each FILE as the log of a server that ended with CAUSE, such as SIGSEGV or "
    "'exit 3'.",
)
def command(files: tuple[pathlib.Path, ...], died: str | None) -> int:
    """Print the fingerprint of the last failure in each FILE.

    \b
    Examples:
      triage fingerprint server.log       # name the last failure in a log
      triage fingerprint one.txt two.txt  # compare two tracebacks

    A file holds a plain traceback, a Rust or Go panic, or a report of a sanitizer, libFuzzer or
    faulthandler, possibly inside a log. Each output line has the file's name, a tab and the
    fingerprint, in the order of the arguments. With --died, a log without a report is fingerprinted
    by its last message.

    A file without a failure gets `none`, the reason goes to stderr, and the exit code is 2. If the
    text lacks something that the fingerprint depends on, stderr shows "not sure" and the reason.
    """
    if died is not None and not _is_cause(died):
        raise FarmError(
            f"--died {died!r}: give a signal or an exit code, such as SIGSEGV or 'exit 3'"
        )
    code = 0
    for file in files:
        name, line = safe(os.fsencode(file).decode(errors="replace")), "none"
        try:
            text = end(file)
            failure = read(text)
            if failure and (why := doubt(failure, text)):
                click.echo(f"triage: {name}: not sure: {why}", err=True)
            failure = failure or (server_output.death(died, text) if died else None)
            line = _line(failure, text, died) if failure else line
            reason = "" if failure else "no complete traceback or native stack"
        except OSError as error:
            failure, reason = None, error.strerror or type(error).__name__
        click.echo(f"{name}\t{line}")
        if failure is None:
            click.echo(f"triage: {name}: {reason}", err=True)
            code = 2
    return code


def _line(failure: Failure, text: str, died: str | None) -> str:
    """Return the fingerprint of the failure in a log, without any secret of that log."""
    # The subject's modules are unknown here, so the innermost third-party frames are used.
    line, hidden = fingerprint(failure, own=()), published(text)
    if hidden == text:
        return line
    # Reading a log cuts and rewrites its messages, so the log is masked first and read again.
    shown = read(hidden) or (
        server_output.death(died, hidden) if died else masked(failure, Scope())
    )
    return shown_line(line, shown, own=())


def _is_cause(died: str) -> bool:
    return died in signal.Signals.__members__ or re.fullmatch(r"exit \d{1,3}", died) is not None
