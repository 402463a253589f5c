"""`fuzz clean`: removes old runs, unused environments and leftovers of killed processes."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

import click

from fuzzfarm.harness.commands.options import help_texts
from fuzzfarm.harness.commands.options.durations import DAYS
from fuzzfarm.harness.support import json_errors
from fuzzfarm.harness.support.home import DEFAULT, Home, default_root, find_home
from fuzzfarm.targets.support.errors import FarmError

if TYPE_CHECKING:
    from fuzzfarm.harness.commands.clean.removing import RemovedPath

OLDER = (
    "Remove runs, environments and collected seeds that have not been used for TIME, e.g. 7d or "
    "12h. Use 0 to remove them regardless of age."
)
KEEP = "Keep the N latest runs, however old they are."
NOUNS: Final = {
    "run": "run",
    "environment": "environment",
    "seeds": "seed folder",
    "leftover": "temporary folder",
    "cache": "cached code file",
}


@click.command("clean")
@click.option(
    "--older-than", type=DAYS, default="30d", show_default=True, metavar="TIME", help=OLDER
)
@click.option(
    "--keep", type=click.IntRange(min=0), default=1, show_default=True, metavar="N", help=KEEP
)
@click.option("--dry-run", is_flag=True, help="List what would be removed, and remove nothing.")
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
def command(
    older_than: float, keep: int, dry_run: bool, home: pathlib.Path | None, as_json: bool
) -> None:
    """Remove old runs, unused environments and temporary files.

    \b
    Examples:
      fuzz clean --dry-run                # show what would be removed
      fuzz clean --older-than 0 --keep 5  # remove all but the five latest runs

    This includes the temporary folders of killed commands and servers, and expired files of the
    code cache. Crashes, the corpus and anything that a running or suspended command uses are never
    removed.
    """
    from fuzzfarm.harness.commands.clean.removing import clean

    if not 0 <= older_than < float("inf"):
        raise FarmError(
            f"--older-than {older_than:g}: give a duration of 0 or more, e.g. --older-than 7d"
        )
    store = _home(home)
    for folder in (store.runs, store.envs, store.seeds) if store else ():
        if folder.is_symlink():
            click.echo(f"left out: {str(folder)!r} is a symbolic link", err=True)
    items = list(clean(store, older_than * 86400, keep, dry_run=dry_run))
    failed = [item.path for item in items if item.failed]
    if as_json:
        record = {
            "dry_run": dry_run,
            "freed_bytes": sum(item.size_bytes for item in items),
            "items": [dataclasses.asdict(item) for item in items],
        }
        if failed:
            json_errors.include(record)
        else:
            click.echo(json.dumps(record, indent=2))
    else:
        click.echo("\n".join(_lines(items, dry_run)))
    if failed:
        more = f" and {len(failed) - 1} more" if failed[1:] else ""
        raise FarmError(
            f"{failed[0]}{more} could not be removed: check the owner and the permissions"
        )


def _home(given: pathlib.Path | None) -> Home | None:
    """Return the state directory, or None if none was specified and the default is absent."""
    root = given or default_root()
    if given is None and root == pathlib.Path(DEFAULT) and not os.path.lexists(root):
        click.echo(
            f"there is no {DEFAULT} here: cleaning only the shared cache and temporary folders",
            err=True,
        )
        return None
    return find_home(root)


def _lines(items: Sequence[RemovedPath], dry_run: bool) -> Iterator[str]:
    from fuzzfarm.harness.output.wording import counted

    if not items:
        yield "nothing to remove"
        return
    for kind, noun in NOUNS.items():
        own = [item for item in items if item.kind == kind and not item.failed]
        if own:
            verb = "would remove" if dry_run else "removed"
            yield f"{verb} {counted(len(own), noun)} ({_size(own)})"
        if dry_run and kind != "cache":
            for item in own:
                path = item.path if item.path.isprintable() else repr(item.path)
                yield f"  {path} ({_size([item])})"
    yield f"{'would free' if dry_run else 'freed'} {_size(items)}"


def _size(items: Sequence[RemovedPath]) -> str:
    size_bytes = sum(item.size_bytes for item in items)
    for unit, shift in (("GiB", 30), ("MiB", 20), ("KiB", 10)):
        if size_bytes >> shift:
            return f"{size_bytes / (1 << shift):.1f} {unit}"
    return f"{size_bytes} bytes"
