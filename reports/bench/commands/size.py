"""`fuzz bench size`: how commands scale with the number of crashes and modules."""

from __future__ import annotations

import click

from fuzzfarm.reports.bench import size
from fuzzfarm.targets.support.temporary_folders import temporary_folder


@click.command("size")
@click.option(
    "--crashes",
    type=click.IntRange(10),
    default=5000,
    show_default=True,
    help="Generate this many crashes.",
)
@click.option(
    "--modules",
    type=click.IntRange(20),
    default=2000,
    show_default=True,
    help="Generate this many modules.",
)
def command(crashes: int, modules: int) -> None:
    """Measure triage, grouping, reports and `fuzz suggest` on generated data of two sizes.

    \b
    Examples:
      fuzz bench size                # use the usual sizes
      fuzz bench size --crashes 100  # use less data

    The smaller size is a tenth of the larger one, so a ratio above 10 is more than linear growth.
    """
    with temporary_folder("fuzzfarm-size-") as scratch:
        for line in size.table(scratch, crashes, modules):
            click.echo(line)
