"""`fuzz suggest`: lists the functions and harnesses that are worth fuzzing."""

from __future__ import annotations

import json
import os
import pathlib
import shlex
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final

import click

from fuzzfarm.harness.commands import help_texts
from fuzzfarm.harness.subcommands import python_option
from fuzzfarm.targets.support.errors import FarmError

if TYPE_CHECKING:
    from fuzzfarm.targets.frontends.pyfunction.suggesting.ranking import Suggestion

LIMIT: Final = 8


@click.command("suggest")
@click.argument("package", required=False)
@click.option(
    "--limit",
    type=click.IntRange(min=1),
    default=LIMIT,
    show_default=True,
    metavar="N",
    help="Suggest at most N functions.",
)
@click.option(
    "--write",
    is_flag=True,
    help="Add the functions to pyproject.toml, so that `fuzz run` and `fuzz gate` run them.",
)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
@python_option
def command(package: str | None, limit: int, write: bool, as_json: bool) -> None:
    """Suggest functions to fuzz, each with its command.

    \b
    Examples:
      fuzz suggest                # suggest functions of this project
      fuzz suggest mylib --write  # save them in pyproject.toml

    PACKAGE is an import name, a distribution name or a path. The default is the packages of your
    project. Their source code is read, but never imported or called.

    Functions that use the network, prompt the user, start processes or change files are listed
    separately, without a command.
    """
    from fuzzfarm.targets.frontends.pyfunction.suggesting import packages, ranking

    sources = packages.sources_of(package)
    harnesses = _harnesses(package)
    if not sources and not harnesses:
        raise FarmError(
            "this folder has no Python packages or harnesses: run the command in your project, or "
            "name a package, as in `fuzz suggest mylib`"
        )
    safe, unsafe = ranking.best(ranking.rank(sources), limit)
    record = {
        "packages": [source.module for source in sources],
        "whole": [_command([packages.name_for_run(it.module, it.top)]) for it in sources],
        "suggestions": [_suggestion(it) for it in safe],
        "unsafe": [{"name": it.entry.name, "reason": it.unsafe} for it in unsafe],
        "harnesses": harnesses,
        "written": _write(safe) if write else [],
    }
    click.echo(json.dumps(record, indent=2) if as_json else _text(record, hint=not write))


def _harnesses(package: str | None) -> list[dict[str, str]]:
    """Return the harnesses in the given folder, or else in the project."""
    from fuzzfarm.targets.discovery import project_code

    if package is not None and os.path.isdir(package):  # noqa: PTH112 - it never raises an error
        paths = [os.path.relpath(it) for it in project_code.harnesses_below(pathlib.Path(package))]
    else:
        paths = []
    paths += (it.name for it in project_code.own_harnesses(lambda it: click.echo(it, err=True)))
    return [{"path": it, "command": _command([it])} for it in dict.fromkeys(paths)]


def _command(arguments: Sequence[str]) -> str:
    return shlex.join(["fuzz", "run", *arguments])


def _suggestion(found: Suggestion) -> dict[str, Any]:
    entry = found.entry
    return {
        "name": entry.name,
        "inverse": entry.inverse or None,
        "format": entry.format or None,
        "same_as": entry.same_as or None,
        "score": found.score,
        "reasons": list(found.reasons),
        "caution": found.caution,
        "command": _command(entry.arguments()),
    }


def _write(found: Sequence[Suggestion]) -> list[str]:
    """Save the suggestions in the project's settings, and return the names of the new ones."""
    from fuzzfarm.harness import scaffold
    from fuzzfarm.targets.frontends.pyfunction.suggesting import saving

    file = scaffold.project_file(pathlib.Path.cwd())
    added = saving.add(file, [it.entry for it in found])
    shown, count = os.path.relpath(file), f"{len(added)} function{'s' * (len(added) != 1)}"
    done = f"added {count} to {shown}: `fuzz run` runs them" if added else f"{shown} is unchanged"
    click.echo(done, err=True)
    return added


def _text(record: dict[str, Any], *, hint: bool) -> str:
    names = ", ".join(record["packages"])
    sections = (
        [["The whole public API:", *(f"  {it}" for it in record["whole"])]]
        if record["whole"]
        else []
    )
    if record["suggestions"]:
        lines = [f"Functions of {names}, best first:"]
        for it in record["suggestions"]:
            lines += ["", f"  {it['command']}", f"      # {', '.join(it['reasons'])}"]
            lines += [f"      # caution: {it['caution']}"] if it["caution"] else []
        sections.append(lines)
    elif names:
        advice = "You can still name one: fuzz run MODULE:FUNCTION"
        sections.append([f"No function of {names} looks like a safe entry point. {advice}"])
    if record["unsafe"]:
        rows = (f"  {it['name']}: {it['reason']}" for it in record["unsafe"])
        sections.append(["Left out, because they are unsafe to call with arbitrary input:", *rows])
    if record["harnesses"]:
        sections.append(["Harnesses:", *(f"  {it['command']}" for it in record["harnesses"])])
    if hint and record["suggestions"]:
        sections.append(["Add --write to save these functions in pyproject.toml."])
    return "\n\n".join("\n".join(lines) for lines in sections)
