"""`fuzz corpus push`: uploads the corpus to a remote, from which later runs can restore it."""

from __future__ import annotations

import dataclasses
import json
import pathlib

import click

from fuzzfarm.harness.commands.options import help_texts
from fuzzfarm.harness.support.home import default_root, find_home

PRUNE = (
    "Also remove from REMOTE the inputs that were pulled or pushed earlier and that you have "
    "since deleted."
)


@click.command("push")
@click.argument("place", metavar="REMOTE")
@click.option("--prune", is_flag=True, help=PRUNE)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
def command(place: str, prune: bool, home: pathlib.Path | None, as_json: bool) -> None:
    """Upload the corpus to a folder or an S3 bucket.

    \b
    Examples:
      fuzz corpus push ../corpus           # upload to a folder
      fuzz corpus push s3://bucket/corpus  # upload to a bucket

    REMOTE is a folder or s3://BUCKET/PREFIX. New inputs and the history of each job are uploaded,
    and the redundant inputs that have left the local corpus are removed. Several machines can push
    at once.

    Access to a bucket is configured with AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY
    and AWS_REGION.
    """
    from fuzzfarm.harness.corpora.archive.push import Push, require_local_inputs
    from fuzzfarm.harness.corpora.archive.remote import open_place
    from fuzzfarm.targets.support.project import find_project

    find_project(pathlib.Path.cwd())  # unreadable settings might name further secrets
    store = find_home(home or default_root())
    remote = open_place(place)
    if prune:
        require_local_inputs(store)
    pushed = Push(store, remote, prune=prune).run()
    for problem in pushed.problems:
        click.echo(problem, err=True)
    if pushed.left_out:
        click.echo(
            f"left out: {pushed.left_out:,} inputs that are damaged or larger than 16 MiB", err=True
        )
    if pushed.withheld:
        click.echo(f"left out: {pushed.withheld:,} inputs that contain a secret", err=True)
    elif not pushed.there:
        click.echo(
            f"{store.root} has no corpus: a run keeps only the inputs that reach new code, and "
            "none for a cluster or for a program without coverage",
            err=True,
        )
    if as_json:
        click.echo(json.dumps({"place": remote.label, **dataclasses.asdict(pushed)}, indent=2))
        return
    gone = f", {pushed.removed:,} removed" if pushed.removed else ""
    click.echo(f"{remote.label} has {pushed.there:,} inputs: {pushed.sent:,} uploaded{gone}")
