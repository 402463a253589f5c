"""The click group of the `triage` command."""

from __future__ import annotations

import click

from fuzzfarm.harness.support.subcommands import Verbs

VERBS = (
    "list", "show", "fingerprint", "explain", "verify", "minimize", "group", "bisect",
    "keep", "accept", "dismiss", "merge", "split", "export", "import", "file",
)  # fmt: skip
SECTIONS = {
    "Everyday commands": {
        "list": "List the stored crashes in groups by probable cause, the most severe first.",
        "show": "Show a crash's explanation, group, history, stack and input.",
        "minimize": "Reduce a crash's input while it fails in the same way.",
        "verify": "Replay crashes in fresh processes and update their states.",
        "keep": "Store crash inputs in the repository as regression tests.",
        "accept": "Mark a crash as known and tolerated.",
    },
    "Share": {
        "export": "Export crashes as tests or as a report.",
        "file": "File one GitHub issue for each group of crashes, and keep it up to date.",
        "import": "Import crashes from other machines or other fuzzers.",
    },
    "Investigate": {
        "bisect": "Find the commit or the releases that introduced and fixed a crash.",
        "explain": "Explain why A and B do or do not count as the same crash.",
        "group": (
            "Find the lines that only failing inputs execute, to improve the groups of crashes."
        ),
        "fingerprint": "Print the fingerprint of the last failure in each FILE.",
    },
    "Correct the records": {
        "dismiss": "Remove crashes that came from a wrong test.",
        "merge": "Merge crashes that are the same bug into the first one.",
        "split": "Take a crash out of its group, or split a crash that covers two different bugs.",
    },
}
"""The first sentence of each command's help. Importing them all would make `--help` slow."""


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
