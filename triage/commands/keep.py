"""`triage keep`: stores a crash's input in the repository as a regression test."""

from __future__ import annotations

import pathlib
import shlex

import click

from fuzzfarm.harness import completion
from fuzzfarm.harness.crashes import regressions
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.home import default_root, find_home
from fuzzfarm.harness.jobs.replay_cases import target_of
from fuzzfarm.targets.discovery import harness_arguments, project_functions
from fuzzfarm.targets.discovery.own_code import named_in
from fuzzfarm.targets.discovery.project_code import own_functions
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import located
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.triage.text import safe


@click.command("keep")
@click.argument(
    "crash_ids", nargs=-1, required=True, metavar="CRASH-ID...", shell_complete=completion.crashes
)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
def command(crash_ids: tuple[str, ...], home: pathlib.Path | None) -> None:
    """Store crash inputs in the repository as regression tests.

    \b
    Examples:
      triage keep crash-123            # keep one input
      triage keep crash-123 crash-456  # keep several

    Every later run of the crash's check replays the input first, on any subject. The contract test
    also replays it. The input of a harness or function is replayed only on that one.
    """
    store = find_home(home or default_root())
    chosen = [crashes.load(store, item) for item in crash_ids]
    for crash in chosen:
        if crash.example.has_secret:
            raise FarmError(
                f"the input of {crash.id} contains a secret and must not go into the repository: "
                "set the variable to a dummy value and find the crash again with a new --home"
            )
    registry = discover()
    for crash in chosen:
        found = target_of(crash, registry)
        path = regressions.keep(
            found, regressions.folder_for(crash, registry), crash.id, crash.data
        )
        click.echo(f"{crash.id}  {len(crash.data)} bytes written to {safe(str(path))}")
        if problem := regressions.git_problem(path):
            click.echo(f"{crash.id}  {safe(problem)}", err=True)
        if front_ends.named(found.name).generates_calls and not _is_in_settings(crash, registry):
            click.echo(
                f"{crash.id}  the gate needs the function in order to replay the input: add it to "
                f"[[{project_functions.TABLE}]] in pyproject.toml",
                err=True,
            )
        name, options = named_in(crash.example.selection)
        needed = options.get(harness_arguments.OPTION)
        if needed and needed != harness_arguments.in_settings(located(name)):
            click.echo(
                f"{crash.id} was found with the arguments {safe(shlex.join(needed))}, which are "
                f"not kept with the input: put them into [{harness_arguments.TABLE}] for the gate",
                err=True,
            )


def _is_in_settings(crash: Crash, registry: Registry) -> bool:
    """Return whether one of the project's functions takes the regression inputs of this crash."""
    texts = [text for own in own_functions() for text in own.selections]
    items = select(texts, registry) if texts else []
    folders = (it.name for item in items for it in regressions.folders_of(item))
    return regressions.folder_for(crash, registry) in folders
