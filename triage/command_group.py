"""The click group of the `triage` command."""

from __future__ import annotations

import click

from fuzzfarm.harness.subcommands import Verbs

VERBS = (
    *("list", "show", "fingerprint", "explain", "verify", "minimize", "group", "bisect"),
    *("keep", "accept", "dismiss", "merge", "split", "export", "import", "file"),
)
SECTIONS = {
    "Inspect": ("list", "show", "explain", "fingerprint"),
    "Investigate": ("verify", "minimize", "bisect", "group"),
    "Decide": ("keep", "accept", "dismiss", "merge", "split"),
    "Share": ("file", "export", "import"),
}


@click.group(
    name="triage", cls=Verbs, package="fuzzfarm.triage.commands", verbs=VERBS, sections=SECTIONS
)
@click.version_option(package_name="fuzzfarm")
def triage() -> None:
    """Inspect, minimize, bisect, export and file the crashes that fuzzing runs have found.

    \b
    Examples:
      triage list                # list the crashes, the most severe first
      triage show crash-123      # explain one
      triage minimize crash-123  # reduce its input
    """
