"""`fuzz new`: generates a sample target in the user's project."""

from __future__ import annotations

import json
import os
import pathlib
from collections.abc import Sequence
from typing import TYPE_CHECKING

import click

from fuzzfarm.targets.support.errors import FarmError

if TYPE_CHECKING:
    from fuzzfarm.targets.discovery.registry import Registry
    from fuzzfarm.targets.toolkit.program.operations import Interface


@click.command("new")
@click.argument("name")
@click.option(
    "--package",
    default="fuzz_targets",
    show_default=True,
    metavar="DIR",
    help="Create the target in the package DIR, relative to your pyproject.toml.",
)
@click.option(
    "--language",
    type=click.Choice(["rust", "go", "c", "javascript"]),
    help="Write the program that offers your code in this language to the target or kit NAME.",
)
@click.option(
    "--operation",
    metavar="NAME",
    help="With --language, choose the kind of code if the target tests several, such as classify.",
)
@click.option(
    "--for",
    "code",
    metavar="MODULE:NAME",
    help="Import this Python code in the adapter for the target or kit NAME.",
)
def command(
    name: str, package: str, language: str | None, operation: str | None, code: str | None
) -> None:
    """Generate an example target, or an adapter for your code.

    \b
    Examples:
      fuzz new rows                    # generate a target named rows
      fuzz new rows --package fuzzing  # put it into the folder fuzzing
      fuzz new resp --language rust    # test a RESP parser in Rust
      fuzz new kv --for mylib:Shelf    # write an adapter for a Python store

    NAME is the name of the new target: a lowercase letter followed by lowercase letters, digits or
    underscores. The target is registered in pyproject.toml, so that `fuzz run NAME` finds it.
    Replace the example code with your own.

    For a kit, or a built-in target such as resp or kv, it writes the outline of an adapter. With
    --language, that is a program, which is also added to pyproject.toml.
    """
    from fuzzfarm.harness.commands import adapter_outlines, scaffold
    from fuzzfarm.targets.discovery import registry, selection

    here = pathlib.Path.cwd()
    known = registry.discover(here)
    if language is not None and code is not None:
        raise FarmError("--for names Python code: remove it, or remove --language")
    if language is not None:
        _write_program(name, known, language, operation)
        return
    if operation is not None:
        raise FarmError("--operation applies only to a program: add --language")
    taken = known.found.get(name)
    is_adapter = taken is not None and any(it.of_target for it in taken.target.subjects.values())
    if not is_adapter and code is not None:
        raise FarmError(f"--for needs a kit, or a built-in target such as kv, and {name!r} is none")
    if not is_adapter:
        scaffold.check_name(name, known)
    file = scaffold.project_file(here)
    module = scaffold.module_of(package, file.parent)
    if taken is not None and is_adapter:
        _explain_adapter(name, *adapter_outlines.write(taken, file.parent / package, code), file)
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


def _write_program(target: str, known: Registry, language: str, operation: str | None) -> None:
    from fuzzfarm.harness.commands import glue, scaffold
    from fuzzfarm.targets.discovery import saved_subjects
    from fuzzfarm.targets.discovery.default_subjects import save_command
    from fuzzfarm.targets.toolkit.program import settings as program_settings
    from fuzzfarm.targets.toolkit.program.glue import generated

    interfaces = _interfaces_of(target, known)
    first, *others = interfaces
    wanted = operation or first.name
    interface = next((each for each in interfaces if each.name == wanted), None)
    if interface is None:
        names = ", ".join(each.name for each in interfaces)
        raise FarmError(f"{target} has no operation {operation!r}: choose from {names}")
    here = pathlib.Path.cwd().resolve()
    settings = scaffold.project_file(here)
    if not settings.exists():
        settings = glue.settings_folder(here) / settings.name
    name = f"fuzz_{target if interface is first else interface.name}"
    planned = glue.planned(target, interface, language, name, here, settings.parent)
    glue.write(planned)
    for file in planned.files:
        click.echo(f"wrote {os.path.relpath(file)}", err=True)
    saved_subjects.add_program(settings, target, planned.entry)
    # An editor needs the generated files before the first build.
    generated.refresh(program_settings.read(planned.entry, settings.parent, ""), [interface])
    click.echo(f"added it to {os.path.relpath(settings)}", err=True)
    if planned.advice:
        click.echo(planned.advice, err=True)
    if others and operation is None:
        click.echo(f"the glue calls {_described(first)}", err=True)
        for other in others:
            again = f"run this again with --operation {other.name}"
            click.echo(f"{again} for {_described(other)}", err=True)
    click.echo(f"fill in {os.path.relpath(next(iter(planned.files)))}, and then run:", err=True)
    click.echo(save_command(target))


def _described(interface: Interface) -> str:
    """Return a phrase such as "a function like parse(data)"."""
    if interface.is_object:
        methods = ", ".join(each.name.partition(".")[2] for each in interface.operations)
        return f"an object with the methods {methods}"
    return f"a function like {interface.name}({', '.join(interface.operations[0].parameters)})"


def _interfaces_of(target: str, known: Registry) -> Sequence[Interface]:
    from fuzzfarm.targets.toolkit.references import load

    references = {
        found.name: subject.interfaces
        for found in known.found.values()
        for subject in found.target.subjects.values()
        if subject.interfaces
    }
    if target not in references:
        raise FarmError(
            f"{target} is no target that tests a program: choose from "
            f"{', '.join(sorted(references))}"
        )
    interfaces: Sequence[Interface] = load(references[target])
    return interfaces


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
