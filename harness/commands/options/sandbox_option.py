"""The options `--no-sandbox` and `--yes` of the commands that execute the code under test."""

from __future__ import annotations

import click

from fuzzfarm.harness.jobs import confinement

HELP = "Disable the sandbox, so that the code under test can change any file and use the network."
YES = "Let checks and your application write to servers that you started yourself."


def _apply(context: click.Context, _option: click.Parameter, disabled: bool) -> None:
    context.with_resource(confinement.relaxed(is_off=disabled))
    context.call_on_close(_report_attempts)


def _consent(context: click.Context, _option: click.Parameter, given: bool) -> None:
    context.with_resource(confinement.relaxed(has_consent=given))


def _is_enabled(context: click.Context, _option: click.Parameter, disabled: bool) -> bool:
    context.call_on_close(_report_attempts)
    return not disabled


def _report_attempts() -> None:
    """Print the blocked attempts that no run has reported as events."""
    for attempt in confinement.new_attempts():
        from fuzzfarm.harness.output import blocked  # it is slow to import

        for line in blocked.lines_of(attempt):
            click.echo(line, err=True)


consent = click.option("--yes", is_flag=True, expose_value=False, callback=_consent, help=YES)
no_sandbox = click.option(
    "--no-sandbox", is_flag=True, expose_value=False, callback=_apply, help=HELP
)
"""The variant of the option that disables the sandbox itself and passes no argument."""
sandbox_argument = click.option(
    "--no-sandbox", "sandbox", is_flag=True, callback=_is_enabled, help=HELP
)
"""The variant for a command that builds a run request. It only passes the argument `sandbox`."""
