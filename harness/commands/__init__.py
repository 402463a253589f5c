"""The `fuzz` command. Each of its subcommands is imported only when it is used."""

from __future__ import annotations

import click

from fuzzfarm.harness.subcommands import Verbs, python_option

VERBS = (
    *("list", "suggest", "record", "run", "diff", "gate", "replay", "new", "instrument"),
    *("coverage", "corpus", "clean", "distributed", "doctor"),
)
ALIASES = {"cluster": "distributed"}
OFFERS = "fuzzfarm.verbs"
"""The entry-point group through which other packages add subcommands to `fuzz`."""


@click.group(
    cls=Verbs, package="fuzzfarm.harness.commands", verbs=VERBS, aliases=ALIASES, offers=OFFERS
)
@python_option
@click.version_option(package_name="fuzzfarm")
def fuzz() -> None:
    """Fuzz Python libraries, Hypothesis tests and network servers."""
