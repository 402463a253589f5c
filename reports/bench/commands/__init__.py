"""`fuzz bench`: benchmarks that compare fuzzfarm with other tools."""

from __future__ import annotations

import click

from fuzzfarm.harness.support.subcommands import Verbs

VERBS = (
    "keepgoing", "overhead", "proxy", "start", "bugs", "choices", "suites",
    "coverage", "fingerprint", "harnesses", "minimize", "sandbox", "wire",
    "distributed", "estimate", "groups", "nights", "size", "subjects", "real-bugs",
)  # fmt: skip


@click.group("bench", cls=Verbs, package=__name__, verbs=VERBS, aliases={"cluster": "distributed"})
def command() -> None:
    """Benchmark fuzzfarm itself."""
