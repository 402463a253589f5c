"""The `fuzz` command. Each of its subcommands is imported only when it is used."""

from __future__ import annotations

import click

from fuzzfarm.harness.subcommands import Verbs, python_option

VERBS = (
    *("list", "suggest", "record", "run", "diff", "gate", "replay", "new", "instrument"),
    *("coverage", "corpus", "clean", "distributed", "doctor"),
)
ALIASES = {"cluster": "distributed"}
SECTIONS = {
    "Find bugs": ("run", "diff", "gate", "replay"),
    "Set up": ("init", "doctor", "list", "suggest", "new", "record", "instrument"),
    "Look after the search": ("coverage", "corpus", "clean"),
    "Run at night or on many machines": ("nightly", "matrix", "distributed"),
    "Development": ("bench", "faults"),
}
OFFERS = "fuzzfarm.verbs"
"""The entry-point group through which other packages add subcommands to `fuzz`."""


@click.group(
    cls=Verbs,
    package="fuzzfarm.harness.commands",
    verbs=VERBS,
    aliases=ALIASES,
    offers=OFFERS,
    sections=SECTIONS,
)
@python_option
@click.version_option(package_name="fuzzfarm")
def fuzz() -> None:
    """Find bugs in Python libraries, in Rust, C, C++ and Go code, and in servers and clusters.

    \b
    Examples:
      fuzz run mylib  # fuzz a Python package, learning from its tests
      fuzz diff main  # show the calls whose behaviour your change alters
      triage list     # list the crashes that were found
    """
