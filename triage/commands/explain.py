"""`triage explain`: shows why two failures do or do not count as the same crash."""

from __future__ import annotations

import json
import os
import pathlib

import click

from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.crashes.store import load
from fuzzfarm.harness.failures.masked import Scope, masked
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.harness.support.home import default_root, find_home
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.explain import ComparedFailure, explain, lines, to_json
from fuzzfarm.triage.log_files import end


@click.command("explain")
@click.argument("a", metavar="A", shell_complete=completion.crashes)
@click.argument("b", metavar="B", shell_complete=completion.crashes)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(a: str, b: str, home: pathlib.Path | None, as_json: bool) -> int:
    """Explain why A and B do or do not count as the same crash.

    \b
    Examples:
      triage explain crash-123 crash-456   # compare two stored crashes
      triage explain crash-123 server.log  # compare a crash with a log

    A and B are each a crash ID or a file that contains a traceback. The output compares the parts
    of their fingerprints, and lists the stack frames that were ignored, with the reason.

    Exits with code 0 if they are the same crash, and with code 1 if they are not.
    """
    explanation = explain(_side(a, home), _side(b, home))
    if as_json:
        click.echo(json.dumps(to_json(explanation), indent=1))
    else:
        for line in lines(explanation):
            click.echo(line)
    return 0 if explanation.same else 1


def _side(name: str, home: pathlib.Path | None) -> ComparedFailure:
    file = pathlib.Path(name)
    if not file.is_file():
        if os.path.lexists(file):
            raise FarmError(f"{name}: not a readable file; give a crash ID or a file")
        crash = load(find_home(home or default_root()), name)
        example = crash.example
        return ComparedFailure(
            name, example.failure, example.own, crash.target, crash.package, crash.id
        )
    try:
        failure = read(end(file))
    except OSError as error:
        raise FarmError(f"{name}: {error.strerror or type(error).__name__}") from error
    if failure is None:
        raise FarmError(f"{name}: no complete traceback or native stack in this file")
    return ComparedFailure(name, masked(failure, Scope()))
