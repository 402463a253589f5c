"""The option `--no-sandbox`, which every command has that executes the code under test."""

from __future__ import annotations

import os

import click

from fuzzfarm.harness.jobs import confinement, permissions


def _apply(context: click.Context, _option: click.Parameter, disabled: bool) -> None:
    if disabled:
        before = os.environ.get(permissions.VARIABLE, "")
        os.environ[permissions.VARIABLE] = permissions.OFF
        context.call_on_close(lambda: os.environ.update({permissions.VARIABLE: before}))
    context.call_on_close(_report_attempts)


def _report_attempts() -> None:
    """Print the blocked attempts that no run has reported as events."""
    for attempt in confinement.new_attempts():
        from fuzzfarm.harness.runs import blocked  # it takes long to import

        for line in blocked.lines(attempt.job, blocked.event_of(attempt)):
            click.echo(line, err=True)


no_sandbox = click.option(
    "--no-sandbox",
    is_flag=True,
    expose_value=False,
    callback=_apply,
    help="Let the code under test change any file and use the network.",
)
