"""`fuzz bench`: measures of the farm itself, each against the usual way."""

from __future__ import annotations

import click

from fuzzfarm.harness.subcommands import Verbs

VERBS = (
    *("keepgoing", "overhead", "proxy", "start", "bugs", "choices", "suites"),
    *("coverage", "fingerprint", "minimize", "sandbox", "wire"),
)


@click.group("bench", cls=Verbs, package=__name__, verbs=VERBS)
def command() -> None:
    """Measure the farm itself."""
