"""The `fuzz` command. Each of its subcommands is imported only when it is used."""

from __future__ import annotations

import click

from fuzzfarm.harness.support.subcommands import Verbs, python_option

VERBS = (
    "list",
    "suggest",
    "record",
    "run",
    "diff",
    "gate",
    "replay",
    "new",
    "instrument",
    "coverage",
    "corpus",
    "clean",
    "distributed",
    "doctor",
)
SECTIONS = {
    "Everyday commands": {
        "run": "Fuzz Python code, fuzz targets in Rust, C, C++ or Go, servers or clusters.",
        "gate": "Fuzz a code change deterministically, for pull requests.",
        "diff": "Show the calls that behave differently than in an earlier version.",
        "replay": "Replay a stored crash, input files or folders of inputs in clean processes.",
        "list": "List what can be fuzzed: your project, and the built-in targets.",
    },
    "Set up": {
        "suggest": "Suggest functions to fuzz, or properties to write.",
        "new": "Generate an example target, or an adapter for your code.",
        "init": "Write a GitHub workflow for nightly runs and pull requests.",
        "doctor": "Check that this machine has everything that this project needs.",
        "record": "Record a client's traffic as seeds for `fuzz run wire@NAME`.",
        "instrument": "Build a package's C extensions with coverage and AddressSanitizer.",
    },
    "Coverage and corpus": {
        "coverage": "Report the coverage of the corpus, and where the search is stuck.",
        "corpus": "Inspect, minimize and share the corpus.",
        "clean": "Remove old runs, unused environments and temporary files.",
    },
    "Nightly and distributed runs": {
        "nightly": "Run the jobs that [tool.fuzzfarm.nightly] selects, one after another.",
        "matrix": "List the nightly jobs, so that a CI system can run each on its own machine.",
        "distributed": "Examine the machines of a distributed run.",
    },
    "Test fuzzfarm itself": {
        "faults": (
            "Test whether the checks of each TARGET find the bugs that can be "
            "injected into its reference."
        ),
        "bench": "Benchmark fuzzfarm itself.",
    },
}
"""The first sentence of each command's help. Importing them all would make `--help` slow."""
OFFERS = "fuzzfarm.verbs"
"""The entry-point group through which other packages add subcommands to `fuzz`."""


@click.group(
    cls=Verbs,
    package="fuzzfarm.harness.commands",
    verbs=VERBS,
    offers=OFFERS,
    sections=SECTIONS,
)
@python_option
@click.version_option(package_name="fuzzfarm")
def fuzz() -> None:
    """Find bugs in your parsers, stores and servers, and in Python, Rust, C, C++ and Go code.

    \b
    Examples:
      fuzz run resp --minutes 5   # fuzz your parser of the Redis protocol
      triage minimize crash-12ab  # reduce the input of a crash that it found
      fuzz init --matrix          # fuzz each target every night on GitHub

    \b
    First save your code as the target's subject in pyproject.toml:
      fuzz run resp@mylib.protocol:parse --save

    The targets sql, path, mysql, wasm, kv, gossip and scheduler take your code in the same way.

    \b
    These need no settings:
      fuzz run mylib.dates:parse  # fuzz a parser of any other format
      fuzz run tests/             # fuzz your Hypothesis tests
      fuzz diff main              # show the calls that your change alters

    \b
    To see all results on one page:
      reports build --format html --output report.html
    """
