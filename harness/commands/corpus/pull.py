"""`fuzz corpus pull`: restores the corpus from a remote, and fails if inputs are missing."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from typing import TYPE_CHECKING

import click

from fuzzfarm.harness.commands import help_texts
from fuzzfarm.harness.exit_status import SHRUNK
from fuzzfarm.harness.home import default_root, open_home

if TYPE_CHECKING:
    from fuzzfarm.harness.archive.pull import Pulled

FIRST = "Accept an empty REMOTE. Use this before the first push."


@click.command("pull")
@click.argument("places", nargs=-1, required=True, metavar="REMOTE...")
@click.option("--first", is_flag=True, help=FIRST)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
def command(places: tuple[str, ...], first: bool, home: pathlib.Path | None, as_json: bool) -> int:
    """Download the corpus from a folder or an S3 bucket.

    REMOTE is a folder or s3://BUCKET/PREFIX that `fuzz corpus push` has written to. Further remotes
    are fallbacks: they are tried in order until one has a complete corpus.

    Exits with code 4 if the corpus is missing, has shrunk or is damaged in every remote. All
    readable inputs are still restored.
    """
    from fuzzfarm.harness.archive.pull import pull
    from fuzzfarm.harness.archive.remote import open_place

    store = open_home(home or default_root())
    opened = [open_place(place) for place in places]

    def tell(came: Pulled) -> None:
        for problem in came.problems:
            click.echo(problem, err=True)
        if not came.found and not came.problems:
            click.echo(f"{came.place} has no corpus", err=True)

    came = pull(store, opened, tell)
    nothing_yet = first and not came.found and not came.problems
    code = 0 if came.whole or nothing_yet else SHRUNK
    if as_json:
        record = dataclasses.asdict(came)
        click.echo(json.dumps({**record, "exit_code": code}, indent=2))
    elif came.found:
        click.echo(f"{came.place}: restored {came.restored:,} inputs, {came.new:,} of them new")
    if code:
        click.echo(f"fuzz: {_alarm(came)}", err=True)
    return code


def _alarm(came: Pulled) -> str:
    """Return the message that explains which inputs are missing and what to do about it."""
    if not came.found:
        return (
            "no corpus was restored: add a fallback remote as a further argument, or pass "
            "--first if nothing has been pushed yet"
        )
    return (
        f"{came.place}: only {came.restored:,} of {came.expected:,} inputs were restored "
        f"({came.lost:,} unreadable, {came.shrunk:,} missing): run `fuzz corpus push` to repair "
        "the remote with the local inputs"
    )
