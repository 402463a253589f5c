"""The click group of the `triage` command."""

from __future__ import annotations

import click

from fuzzfarm.harness.subcommands import Verbs

VERBS = (
    *("list", "show", "fingerprint", "explain", "verify", "minimize", "group", "bisect"),
    *("keep", "accept", "merge", "split", "export", "import", "file"),
)


@click.group(name="triage", cls=Verbs, package="fuzzfarm.triage.commands", verbs=VERBS)
@click.version_option(package_name="fuzzfarm")
def triage() -> None:
    """Inspect, minimize, bisect, export and file the crashes that fuzzing runs have found."""
