"""`fuzz corpus merge`: combines the corpora of several state directories."""

from __future__ import annotations

import dataclasses
import json
import pathlib

import click

from fuzzfarm.harness.commands.options import help_texts
from fuzzfarm.harness.support.home import default_root, open_home


@click.command("merge")
@click.argument("homes", nargs=-1, required=True, metavar="HOME...", type=pathlib.Path)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_ARRAY)
def command(homes: tuple[pathlib.Path, ...], home: pathlib.Path | None, as_json: bool) -> None:
    """Merge the corpora of other state directories into this one.

    \b
    Examples:
      fuzz corpus merge ../other/.fuzz  # add the inputs of another checkout
      fuzz corpus merge jobs/1 jobs/2   # add those of two CI jobs

    Each HOME is a state directory, such as a copy of another machine's .fuzz. Its inputs and their
    coverage results are copied, and HOME itself is not modified. Merging twice has no further
    effect. To merge crashes, use `triage import`.
    """
    from fuzzfarm.harness.corpora.archive import merge

    others = [merge.opened(path) for path in homes]
    store = open_home(home or default_root())
    done = [merge.merge(store, other) for other in others]
    if as_json:
        click.echo(json.dumps([dataclasses.asdict(merged) for merged in done], indent=2))
        return
    for merged in done:
        lost = f"; {merged.left_out:,} skipped as damaged or too large" if merged.left_out else ""
        click.echo(f"{merged.home}: {merged.inputs:,} inputs, {merged.new:,} of them new{lost}")
