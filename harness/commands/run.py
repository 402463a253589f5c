"""`fuzz run`: builds a run request from its options and shows the events of the run."""

from __future__ import annotations

import pathlib
import shlex
import sys
from collections.abc import Callable
from typing import Any

import click

from fuzzfarm.harness.commands.interrupted import summarized
from fuzzfarm.harness.commands.options import (
    completion,
    help_texts,
    libfuzzer_flags,
    selection_options,
)
from fuzzfarm.harness.commands.options.distributed_options import distributed_options
from fuzzfarm.harness.commands.options.durations import MINUTES, SECONDS
from fuzzfarm.harness.commands.options.sandbox_option import YES, sandbox_argument
from fuzzfarm.harness.commands.output import run_console, sinks
from fuzzfarm.harness.output.listeners import Sink
from fuzzfarm.harness.planning.planning import planned
from fuzzfarm.harness.planning.request import CRASH_KINDS, POSSIBLE, USUAL_KINDS, RunRequest
from fuzzfarm.harness.runs.execution import execute
from fuzzfarm.harness.support.subcommands import python_option
from fuzzfarm.targets.support.errors import FarmError

ENGINE = (
    "Use this engine instead of each check's default. atheris mutates bytes. choices mutates "
    "Hypothesis test cases, and can also generate bytes from a check's strategy."
)
EXECUTIONS = (
    "Stop each check after about N executions, in addition to its fixed examples. The default "
    "one-minute limit then does not apply."
)
PLATEAU = (
    "Stop each check once it has fuzzed for DURATION (such as 90s or 5m) without a new branch or "
    "crash, and give its time to the others. The default one-minute limit then does not apply."
)
FAIL = (
    "Exit with code 1 for these kinds of crashes, separated by commas: new, regressed, unfiled "
    "(without an open issue, or in a suite's scenario) or known (all). Add 'possible' to count a "
    "package's possible bugs, too. Use 'nothing' to ignore all crashes."
)
SCALE = "Multiply the size of suite scenarios, such as those of kv:stress, by this factor."
MINUTES_HELP = (
    "Stop the run after this many minutes (default: 1). Durations such as 90s or 1h30m also work."
)
SECONDS_HELP = "Stop the run after this many seconds."
SEED = "Set the random seed to an integer, or to any text such as a commit hash (default: random)."
SEEDS = "Also use the files in DIR as seed inputs. Can be repeated."
FAULT = "Inject the bug NAME into the target's reference implementation, to test the fuzzer."
ALL = "List every crash in the summary, instead of one for each group."
VERBOSE = "Also print whole values, the promises of your code, and the statistics of each job."
SAVE = (
    "Write your subject to pyproject.toml, with the optional promises that it keeps. Breaking one "
    "then fails a run. Trying them takes up to a minute more for each subject."
)
METRICS = "Serve Prometheus metrics on 127.0.0.1:PORT during the run."


@click.command("run", cls=libfuzzer_flags.CommandWithFlags)
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--pytest", multiple=True, metavar="PATH", help=help_texts.PYTEST)
@click.option("--minutes", type=MINUTES, help=MINUTES_HELP)
@click.option("--seconds", type=SECONDS, help=SECONDS_HELP)
@click.option("--executions", type=int, metavar="N", help=EXECUTIONS)
@click.option("--until-plateau", type=SECONDS, metavar="DURATION", help=PLATEAU)
@click.option("--scale", type=float, default=1.0, show_default=True, help=SCALE)
@click.option("--jobs", type=int, metavar="N", help=help_texts.JOBS)
@click.option("--engine", type=click.Choice(["atheris", "choices"]), help=ENGINE)
@click.option("--seed", metavar="SEED", help=SEED)
@click.option("--fault", metavar="NAME", help=FAULT)
@click.option("--with", "pins", multiple=True, metavar="REQUIREMENT", help=help_texts.WITH)
@click.option("--seeds", multiple=True, type=pathlib.Path, metavar="DIR", help=SEEDS)
@selection_options.declared
@click.option("--save", is_flag=True, help=SAVE)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--yes", "consent", is_flag=True, help=YES)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_EVENTS)
@click.option("--all", "every_crash", is_flag=True, help=ALL)
@click.option("-v", "--verbose", "is_verbose", is_flag=True, help=VERBOSE)
@click.option("--junit", type=pathlib.Path, metavar="FILE", help=help_texts.JUNIT)
@click.option(
    "--fail-on", default=",".join(USUAL_KINDS), show_default=True, metavar="KINDS", help=FAIL
)
@click.option("--metrics-port", type=click.IntRange(1, 65535), metavar="PORT", help=METRICS)
@distributed_options
@sandbox_argument
@python_option
@summarized(sinks)
def command(
    as_json: bool,
    junit: pathlib.Path | None,
    metrics_port: int | None,
    fail_on: str,
    **fields: Any,
) -> int:
    """Fuzz Python code, fuzz targets in Rust, C, C++ or Go, servers or clusters.

    \b
    Examples:
      fuzz run resp@mylib:parse --minutes 5  # apply a target to your code
      fuzz run mylib.dates:parse             # fuzz any function for one minute
      fuzz run tests/ fuzz/                  # fuzz Hypothesis tests and harnesses

    A SELECTION is a Python package, MODULE:FUNCTION, a web application, a file of Hypothesis tests,
    an atheris harness, a libFuzzer binary, a cargo-fuzz folder, a Go package, or
    TARGET[:CHECK][@SUBJECT[==VERSION]] from `fuzz list`, with globs. The default is all that the
    project defines, or else its packages. As in libFuzzer, corpus folders may follow a harness,
    and -runs=0 only replays. The words after -- go to the harness.

    The run continues after a crash. It exits with code 1 for any that is not accepted.
    """
    shown = {name: fields.pop(name) for name in ("is_verbose", "every_crash")}
    request = RunRequest(fail_on=_kinds(fail_on), **fields)
    line = shlex.join(["fuzz", *sys.argv[1:]])

    def outputs() -> list[Callable[[], Sink]]:
        chosen = sinks(as_json, junit, lambda: run_console(**shown))
        return chosen + _metrics(metrics_port)

    if request.cluster is not None:
        from fuzzfarm.harness.distributed.coordinator.running import execute_on_cluster

        return execute_on_cluster(request, line, _warn, outputs)
    with planned(request, line, _warn) as plan:
        return execute(plan, outputs())


def _warn(line: str) -> None:
    from fuzzfarm.harness.output import fitting  # most runs start without it

    click.echo(fitting.for_stderr(line), err=True)


def _metrics(port: int | None) -> list[Callable[[], Sink]]:
    """Return the factory of the Prometheus sink, or an empty list if no port was given.

    The port is bound here, before any worker starts.
    """
    if port is None:
        return []
    from fuzzfarm.harness.output.metrics import Metrics

    metrics = Metrics()
    metrics.serve(port)
    return [lambda: metrics]


def _kinds(text: str) -> tuple[str, ...]:
    """Parse the value of `--fail-on`, and return the kinds of crashes that fail the run."""
    kinds = tuple(word.strip() for word in text.split(",") if word.strip())
    if kinds == ("nothing",):
        return ()
    if not kinds or set(kinds) - {*CRASH_KINDS, POSSIBLE}:
        raise FarmError(
            f"--fail-on {text!r}: give a comma-separated list of {', '.join(CRASH_KINDS)}, "
            f"{POSSIBLE}, or the word 'nothing', e.g. --fail-on new,regressed"
        )
    return kinds
