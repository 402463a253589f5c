"""The `fuzz` command: a group of verbs, each imported only when it is used."""

from __future__ import annotations

import click

from fuzzfarm.harness.subcommands import Verbs

VERBS = ("list", "run", "gate", "replay", "new", "coverage", "corpus", "clean", "doctor")
OFFERS = "fuzzfarm.verbs"
"""Entry-point group by which rooms that the harness does not know offer verbs of theirs."""


@click.group(cls=Verbs, package="fuzzfarm.harness.commands", verbs=VERBS, offers=OFFERS)
@click.version_option(package_name="fuzzfarm")
def fuzz() -> None:
    """Find bugs in parsers and servers."""
