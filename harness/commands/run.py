"""`fuzz run`: builds a run request from its options and shows the events of the run."""

from __future__ import annotations

import pathlib
import shlex
import sys
from collections.abc import Callable
from typing import Any

import click

from fuzzfarm.harness import completion
from fuzzfarm.harness.commands.interrupted import summarized
from fuzzfarm.harness.commands.output import sinks
from fuzzfarm.harness.commands.sandbox_option import sandbox_argument
from fuzzfarm.harness.durations import MINUTES, SECONDS
from fuzzfarm.harness.runs.execution import execute
from fuzzfarm.harness.runs.listeners import Sink
from fuzzfarm.harness.runs.planning import planned
from fuzzfarm.harness.runs.request import CRASH_KINDS, RunRequest
from fuzzfarm.targets.support.errors import FarmError

ENGINE = "Instead of the usual one; choices also draws inputs of bytes by their strategy."
EXECUTIONS = "Each check ends after so many; without a budget beside it, only then."
FAIL = "Ends with 1 for these crashes, of new, regressed and known; or never: nothing."
SCALE = "Size of the scenarios of suites, such as kv:stress."
YES = "A server that you started may be written to."
PYTEST = "Your Hypothesis tests: a path, PATH::NAME, options of pytest behind it."


@click.command("run")
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--pytest", multiple=True, metavar="PATH", help=PYTEST)
@click.option("--minutes", type=MINUTES, help="Budget of the whole run (default 1).")
@click.option("--seconds", type=SECONDS, help="The budget in seconds.")
@click.option("--executions", type=int, metavar="N", help=EXECUTIONS)
@click.option("--scale", type=float, default=1.0, show_default=True, help=SCALE)
@click.option("--jobs", type=int, help="Workers at a time (default: cores).")
@click.option("--engine", type=click.Choice(["atheris", "choices"]), help=ENGINE)
@click.option("--seed", help="A whole number, or any text such as a commit hash.")
@click.option("--fault", metavar="NAME", help="Plant this bug in the reference subject.")
@click.option("--with", "pins", multiple=True, metavar="REQUIREMENT", help="Pin beside it.")
@click.option("--seeds", multiple=True, type=pathlib.Path, help="Folder of further seed inputs.")
@click.option("--home", type=pathlib.Path, help="Where state is kept (default .fuzz).")
@click.option("--yes", "consent", is_flag=True, help=YES)
@click.option("--json", "as_json", is_flag=True, help="Events as JSON lines on stdout.")
@click.option("--junit", type=pathlib.Path, metavar="FILE", help="Also written as JUnit XML.")
@click.option("--fail-on", default="new,regressed", show_default=True, metavar="KINDS", help=FAIL)
@click.option("--metrics-port", type=click.IntRange(1, 65535), help="For Prometheus, on loopback.")
@sandbox_argument
@summarized(sinks)
def command(
    as_json: bool, junit: pathlib.Path | None, metrics_port: int | None, fail_on: str, **fields: Any
) -> int:
    """Fuzz targets or Hypothesis tests.

    Each SELECTION is TARGET[:CHECK][@SUBJECT[==VERSION]] and may contain globs, for example resp or
    'resp:*@hiredis'; `fuzz list` shows the names. A SELECTION can also be a test file, whose
    Hypothesis tests are fuzzed unchanged. The default is all targets and Hypothesis tests of the
    project.

    The run continues after a crash and ends with a summary. It exits with code 1 if it found a new
    or regressed crash (see --fail-on).
    """
    request = RunRequest(fail_on=_kinds(fail_on), **fields)
    with planned(request, shlex.join(["fuzz", *sys.argv[1:]]), _warn) as plan:
        return execute(plan, sinks(as_json, junit) + _metrics(metrics_port))


def _warn(line: str) -> None:
    click.echo(line, err=True)


def _metrics(port: int | None) -> list[Callable[[], Sink]]:
    """Return the factory of the Prometheus sink, or an empty list if no port was given.

    The port is bound here, before any worker starts.
    """
    if port is None:
        return []
    from fuzzfarm.harness.runs.metrics import Metrics

    metrics = Metrics()
    metrics.serve(port)
    return [lambda: metrics]


def _kinds(text: str) -> tuple[str, ...]:
    """Parse the value of `--fail-on`, and return the kinds of crashes that fail the run."""
    kinds = tuple(word.strip() for word in text.split(",") if word.strip())
    if kinds == ("nothing",):
        return ()
    if not kinds or set(kinds) - set(CRASH_KINDS):
        raise FarmError(
            f"--fail-on {text!r}: give kinds of crashes, e.g. --fail-on new,regressed; there are "
            f"{', '.join(CRASH_KINDS)}, and nothing"
        )
    return kinds
