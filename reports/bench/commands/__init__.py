"""`fuzz bench`: benchmarks that compare fuzzfarm with other tools."""

from __future__ import annotations

import click

from fuzzfarm.harness.support.subcommands import Verbs

VERBS = ("real-bugs", "harnesses", "overhead", "fingerprint")


@click.group("bench", cls=Verbs, package=__name__, verbs=VERBS)
def command() -> None:
    """Benchmark fuzzfarm itself."""
