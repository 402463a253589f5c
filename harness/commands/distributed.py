"""`fuzz distributed`: examines a dask cluster before a distributed run."""

from __future__ import annotations

import pathlib
from typing import Any

import click

from fuzzfarm.harness.commands.options import help_texts
from fuzzfarm.harness.commands.options.distributed_options import connection_options
from fuzzfarm.harness.support.help_pages import GroupedCommands
from fuzzfarm.harness.support.subcommands import python_option


@click.group("distributed", cls=GroupedCommands)
def command() -> None:
    """Examine the machines of a distributed run."""


@command.command("check")
@click.argument("address")
@click.argument("selections", nargs=-1, metavar="[SELECTION]...")
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
@connection_options
@python_option
@click.pass_context
def check(context: click.Context, /, address: str, as_json: bool, **fields: Any) -> None:
    """List the nodes of the dask scheduler at ADDRESS, and what each can run.

    \b
    Examples:
      fuzz distributed check local                 # examine a cluster on this machine
      fuzz distributed check tls://scheduler:8786  # examine your own

    Each node is shown with its cores, platform, versions and sandbox. The jobs are those of the
    selections, or else of the project, or else all built-in ones. No file is sent.

    Exits with code 3 if a node would be left out, or if no node can run a job that is selected by
    name or belongs to the project.
    """
    import dataclasses
    import json

    from fuzzfarm.harness.distributed import check as checking
    from fuzzfarm.harness.planning.request import RunRequest

    request = RunRequest(cluster=address, **fields)
    result = checking.check(request, lambda line: click.echo(line, err=True))
    if as_json:
        click.echo(json.dumps(dataclasses.asdict(result), indent=2))
    else:
        click.echo("\n".join(checking.lines_of(result)))
    context.exit(0 if result.is_ready else 3)
