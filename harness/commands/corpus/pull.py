"""`fuzz corpus pull`: restores the corpus from a remote, and fails if inputs are missing."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from typing import TYPE_CHECKING

import click

from fuzzfarm.harness.commands.options import help_texts
from fuzzfarm.harness.support.exit_status import SHRUNK
from fuzzfarm.harness.support.home import default_root, open_home

if TYPE_CHECKING:
    from fuzzfarm.harness.corpora.archive.pull import Pulled

FIRST = "Accept an empty REMOTE. Use this before the first push."


@click.command("pull")
@click.argument("remotes", nargs=-1, required=True, metavar="REMOTE...")
@click.option("--first", is_flag=True, help=FIRST)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
def command(remotes: tuple[str, ...], first: bool, home: pathlib.Path | None, as_json: bool) -> int:
    """Download the corpus from a folder or an S3 bucket.

    \b
    Examples:
      fuzz corpus pull ../corpus           # download from a folder
      fuzz corpus pull s3://bucket/corpus  # download from a bucket

    REMOTE is a folder or s3://BUCKET/PREFIX that `fuzz corpus push` has written to. Further remotes
    are fallbacks: they are tried in order until one has a complete corpus.

    Exits with code 4 if the corpus is missing, has shrunk or is damaged in every remote. All
    readable inputs are still restored.
    """
    from fuzzfarm.harness.corpora.archive.pull import pull
    from fuzzfarm.harness.corpora.archive.remote import open_place

    store = open_home(home or default_root())
    opened = [open_place(place) for place in remotes]

    def report(result: Pulled) -> None:
        for problem in result.problems:
            click.echo(problem, err=True)
        if not result.found and not result.problems:
            click.echo(f"{result.place} has no corpus", err=True)

    result = pull(store, opened, report)
    nothing_yet = first and not result.found and not result.problems
    code = 0 if result.whole or nothing_yet else SHRUNK
    if as_json:
        record = dataclasses.asdict(result)
        click.echo(json.dumps({**record, "exit_code": code}, indent=2))
    elif result.found:
        click.echo(
            f"{result.place}: restored {result.restored:,} inputs, {result.new:,} of them new"
        )
    if code:
        click.echo(f"fuzz: {_failure_message(result)}", err=True)
    return code


def _failure_message(result: Pulled) -> str:
    """Return the message that explains which inputs are missing and what to do about it."""
    if not result.found:
        return (
            "no corpus was restored: add a fallback remote as a further argument, or pass "
            "--first if nothing has been pushed yet"
        )
    return (
        f"{result.place}: only {result.restored:,} of {result.expected:,} inputs were restored "
        f"({result.lost:,} unreadable, {result.shrunk:,} missing): run `fuzz corpus push` to "
        "repair the remote with the local inputs"
    )
