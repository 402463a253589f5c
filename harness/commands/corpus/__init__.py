"""`fuzz corpus`: manages the corpus and shares it between runs and machines."""

from __future__ import annotations

import click

from fuzzfarm.harness.support.subcommands import Verbs

VERBS = ("push", "pull", "merge", "prune", "stats")


@click.group("corpus", cls=Verbs, package=__name__, verbs=VERBS)
def command() -> None:
    """Inspect, minimize and share the corpus."""
