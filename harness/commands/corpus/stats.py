"""`fuzz corpus stats`: prints statistics for the corpus of each check."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import time
from typing import TYPE_CHECKING

import click

from fuzzfarm.harness.commands.corpus import names
from fuzzfarm.harness.commands.options import completion, help_texts
from fuzzfarm.harness.support.home import default_root, find_home

if TYPE_CHECKING:
    from fuzzfarm.harness.corpora.archive.stats import Stats
    from fuzzfarm.targets.discovery.selection import Selected


@click.command("stats")
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_ARRAY)
def command(selections: tuple[str, ...], home: pathlib.Path | None, as_json: bool) -> None:
    """Show the size and age of each check's corpus.

    \b
    Examples:
      fuzz corpus stats       # show every check
      fuzz corpus stats resp  # show one target

    For each subject, also show how many inputs add coverage, are not yet measured, or are excluded
    because they failed. Each SELECTION is as for `fuzz run`; the default is every corpus.
    """
    from fuzzfarm.harness.corpora.archive import local_corpus, named_code, stats
    from fuzzfarm.targets.discovery.registry import discover

    store = find_home(home or default_root())
    keys = local_corpus.keys(store)
    if selections:
        wanted = _corpora(selections)
        keys = [key for key in keys if (key.target, key.check) in wanted]
    found = [stats.of(store, key) for key in keys]
    if as_json:
        click.echo(json.dumps([dataclasses.asdict(item) for item in found], indent=2))
        return
    if not found:
        click.echo(
            f"{store.root} has no {'such ' * bool(selections)}corpus yet: `fuzz run` creates one",
            err=True,
        )
        return
    known = named_code.selections_in(store, discover())
    click.echo("\n".join(line for item in found for line in _lines(item, known)))


def _corpora(selections: tuple[str, ...]) -> set[tuple[str, str]]:
    """Return the target and the corpus name of each selected check."""
    from fuzzfarm.targets.discovery.own_code import selections_of
    from fuzzfarm.targets.discovery.registry import discover
    from fuzzfarm.targets.discovery.selection import select

    texts = [one for text in selections for one in selections_of(text)]
    return {(item.found.name, item.corpus) for item in select(texts, discover())}


def _lines(item: Stats, known: list[Selected]) -> list[str]:
    name = names.of_corpus(item.target, item.check, known)
    if item.first_s is None or item.last_s is None:
        return [f"{name}: no inputs"]
    damaged = f"; {item.damaged:,} damaged files set aside" if item.damaged else ""
    head = (
        f"{name}: {item.inputs:,} inputs, {item.size_bytes:,} bytes, added from "
        f"{_day(item.first_s)} to {_day(item.last_s)}{damaged}"
    )
    return [
        head,
        *(
            f"  {names.of_subject(item.target, subject)}: {needed:,} inputs add coverage, "
            f"{item.unmeasured[subject]:,} not yet measured, "
            f"{item.spent[subject]:,} excluded after failing"
            for subject, needed in item.needed.items()
        ),
    ]


def _day(time_s: float) -> str:
    return time.strftime("%Y-%m-%d", time.gmtime(time_s))
