"""`fuzz new`: generates a sample target in the user's project."""

from __future__ import annotations

import json
import os
import pathlib

import click


@click.command("new")
@click.argument("name")
@click.option(
    "--package",
    default="fuzz_targets",
    show_default=True,
    metavar="DIR",
    help="Create the target in the package DIR, relative to your pyproject.toml.",
)
def command(name: str, package: str) -> None:
    """Generate a working sample target in your project.

    \b
    Examples:
      fuzz new rows                    # generate a target named rows
      fuzz new rows --package fuzzing  # put it into the folder fuzzing

    NAME is the name of the new target: a lowercase letter followed by lowercase letters, digits or
    underscores. The target is registered in pyproject.toml, so that `fuzz run NAME` finds it.
    Replace the sample code with your own.

    For a built-in target such as resp or kv, it writes the outline of an adapter.
    """
    from fuzzfarm.harness.commands import scaffold
    from fuzzfarm.targets.discovery import registry, selection

    here = pathlib.Path.cwd()
    known = registry.discover(here)
    taken = known.found.get(name)
    is_adapter = taken is not None and any(it.of_target for it in taken.target.subjects.values())
    if not is_adapter:
        scaffold.check_name(name, known)
    file = scaffold.project_file(here)
    module = scaffold.module_of(package, file.parent)
    if is_adapter:
        _explain_adapter(name, *scaffold.write_adapter(name, file.parent / package), file)
        return
    folder = scaffold.write(name, file.parent / package, module)
    line = scaffold.register(file, module)
    shown = folder.relative_to(here) if folder.is_relative_to(here) else folder
    click.echo(f"wrote {shown}", err=True)
    if line is None:
        selection.select([name], registry.discover(here))  # raises if the target is not found
    else:
        click.echo(f"put this line in [tool.fuzzfarm] of {file}:\n\n    {line}\n", err=True)
    click.echo(
        "replace sample.py with your own code, then adapt subjects.py and parse.py", err=True
    )
    click.echo(f"fuzz run {name}")


def _explain_adapter(
    target: str, adapter: pathlib.Path, names: list[str], settings: pathlib.Path
) -> None:
    from fuzzfarm.targets.discovery.default_subjects import TABLE, save_command

    codes = [f"{adapter.relative_to(settings.parent)}:{name}" for name in names]
    line = f"{target} = {json.dumps(codes if codes[1:] else codes[0])}"
    click.echo(f"wrote {os.path.relpath(adapter)}", err=True)
    click.echo("fill it in, and save it as a subject:\n", err=True)
    for name in names:
        selection = f"{target}@{os.path.relpath(adapter)}:{name}"
        click.echo(f"    {save_command(selection)}", err=True)
    click.echo(f"\nor put this line in [{TABLE}] of {settings}:\n\n    {line}\n", err=True)
    click.echo(f"fuzz run {target}")
