"""`fuzz list`: shows the available targets, checks and subjects."""

from __future__ import annotations

import fnmatch
import json
import os
import pathlib
import re
import shlex
import textwrap
from collections.abc import Iterator, Sequence
from typing import Any, Final

import click

from fuzzfarm.harness.commands.options import completion, help_texts
from fuzzfarm.harness.output import fitting
from fuzzfarm.targets.discovery import project_code
from fuzzfarm.targets.discovery.hypothesis_files import has_tests
from fuzzfarm.targets.discovery.own_code import selections_of, short_form, suite_of
from fuzzfarm.targets.discovery.project_code import Part, PartKind
from fuzzfarm.targets.discovery.registry import Found, Registry, discover
from fuzzfarm.targets.frontends.project_parts import Parts
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit import front_ends

COLUMNS: Final = 80
"""The width of the overview, unless it goes to a terminal."""
MOST_PARTS: Final = 16
"""The number of lines that the overview has for the project, so that it fits into 24."""
VERBOSE = "List all parts of the project, and all targets with their checks and subjects."
_OVERVIEW: Final = (
    PartKind.PACKAGE,
    PartKind.APPLICATION,
    PartKind.TARGET,
    PartKind.FUNCTION,
    PartKind.SUBJECT,
    PartKind.HARNESS,
    PartKind.TESTS,
    PartKind.SERVER,
    PartKind.CLUSTER,
)
_HEADINGS: Final = {
    PartKind.SUBJECT: "your subjects of built-in targets",
    PartKind.HARNESS: "your harnesses and functions",
    PartKind.FUNCTION: "your harnesses and functions",
    PartKind.TESTS: "your Hypothesis tests",
    PartKind.SERVER: "your servers",
    PartKind.CLUSTER: "your clusters",
    PartKind.PACKAGE: "your packages",
    PartKind.APPLICATION: "your applications",
}


@click.command("list")
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
@click.option("--files", is_flag=True, help="List the role of each file of the project instead.")
@click.option("-v", "--verbose", "is_verbose", is_flag=True, help=VERBOSE)
def command(selections: tuple[str, ...], as_json: bool, files: bool, is_verbose: bool) -> None:
    """List what can be fuzzed: your project, and the built-in targets.

    \b
    Examples:
      fuzz list       # show an overview
      fuzz list resp  # show the checks and subjects of one target

    A target groups checks (properties to test, shown as :CHECK) and subjects (implementations under
    test, shown as @SUBJECT).

    Each SELECTION is TARGET[:CHECK][@SUBJECT] and may contain globs, for example resp, 'resp:*' or
    '*@hiredis'. The default is an overview that starts with the packages, applications, harnesses,
    functions, Hypothesis tests, servers and clusters of your project.
    """
    if files:
        if selections:
            raise FarmError("--files lists the whole project: leave out the selection")
        _list_files(as_json=as_json)
        return
    known = discover()
    broken = [{"name": item.name, "error": str(item.error)} for item in known.broken]

    def mistaken(_kind: PartKind, error: FarmError) -> None:
        if all(str(error) != item["error"] for item in broken):
            broken.append({"name": "pyproject.toml", "error": str(error)})

    unselected: list[str] = []
    project = Parts(
        known,
        lambda line: click.echo(line, err=True),
        on_error=mistaken,
        on_unselected=None if selections or as_json or is_verbose else unselected.append,
    )
    if selections or as_json or is_verbose:
        targets, parts = _selected(selections, project)
        if as_json:
            record = {"targets": targets, "project": [*map(_entry, parts)], "broken": broken}
            click.echo(json.dumps(record, indent=2, ensure_ascii=False))
            return
        texts = [_text(target, is_verbose=is_verbose) for target in targets]
        blocks = [*texts, *_sections(parts)] if selections else [*_sections(parts), *texts]
        click.echo("\n\n".join(blocks))
    else:
        click.echo("\n".join(_overview(project)))
    if unselected:
        click.echo("pytest leaves out some Hypothesis tests; --verbose gives the reasons", err=True)
    for item in broken:
        click.echo(f"broken: {item['name']}: {item['error']}", err=True)


def _selected(
    selections: tuple[str, ...], project: Parts
) -> tuple[list[dict[str, Any]], list[Part]]:
    """Return the records of the selected targets, and the selected parts of the project."""
    known = project.registry
    named = {text: _named(text) for text in selections}
    others = tuple(text for text in selections if not named[text])
    shown = _shown(others, known) if others or not selections else []
    targets = [_record(found, names) for found, names in shown]
    if selections:
        parts = [part for found in named.values() for part in found]
        parts += _of_targets(project, others)
    else:
        parts = project.of(*_HEADINGS)
    return targets, parts


def _sections(parts: Sequence[Part]) -> list[str]:
    sections: dict[str, list[str]] = {}
    for part in parts:
        heading = _HEADINGS[part.kind]
        sections.setdefault(heading, [heading]).append(f"  {part.kind:8}  {_command(part)}")
    return ["\n".join(lines) for lines in sections.values()]


def _overview(project: Parts) -> Iterator[str]:
    """Yield the commands for the parts of the project, and then the names of the other targets."""
    parts = project.of(*_OVERVIEW)
    yield "your project"
    yield from _project_lines(parts)
    listed = {part.name for part in parts if part.kind in (PartKind.TARGET, PartKind.SUBJECT)}
    others = sorted(project.registry.found.keys() - listed)
    names = [name for name in others if not front_ends.named(name).is_internal]
    are_built_in = all(project.registry.found[name].built_in for name in names)
    yield from ("", "built-in targets" if are_built_in else "other targets")
    width = fitting.columns() or COLUMNS
    yield from textwrap.wrap(", ".join(names), width, initial_indent="  ", subsequent_indent="  ")
    yield from ("", "`fuzz list resp` describes one target; `fuzz list --verbose` lists everything")


def _project_lines(parts: Sequence[Part]) -> Iterator[str]:
    """Yield at most `MOST_PARTS` lines. The kinds with the most parts are cut first."""
    if not parts:
        yield "  no package, harness, Hypothesis test or server was found in this folder"
        return
    kinds: dict[PartKind, list[str]] = {}
    for part in parts:
        kinds.setdefault(part.kind, []).append(_command(part))
    most = MOST_PARTS
    while sum(min(len(commands), most) for commands in kinds.values()) > MOST_PARTS:
        most -= 1
    width = max(map(len, (PartKind.FUNCTION, *kinds)))
    for kind, commands in kinds.items():
        if len(commands) > most:
            commands[most - 1 :] = [f"and {len(commands) - most + 1:,} more"]
        yield from (f"  {kind:{width}}  {text}" for text in commands)


def _list_files(*, as_json: bool) -> None:
    inventory = Inventory(project_root())
    entries = {os.path.relpath(file): inventory.entry(file) for file in inventory.files()}
    if as_json:
        records = [{"path": path, **entry._asdict()} for path, entry in entries.items()]
        click.echo(json.dumps({"files": records}, indent=2))
        return
    for path, entry in entries.items():
        click.echo(f"{entry.role:8}  {path}: {entry.reason}")


def _named(text: str) -> list[Part]:
    """Return the user's code and the Hypothesis tests that an argument names."""
    parts = project_code.named(text)
    path = pathlib.Path(text.partition("::")[0])
    if suite_of(text) in selections_of(text) and (path.is_file() or has_tests(path)):
        parts.append(Part(text, PartKind.TESTS, (suite_of(text),), (text,)))
    return parts


def _of_targets(project: Parts, selections: Sequence[str]) -> list[Part]:
    """Return the parts of the targets that are named without a subject, and the named entries."""
    bare = {text.partition(":")[0].casefold() for text in selections if "@" not in text}
    subjects = {text.partition("@")[2].rpartition("://")[2] for text in selections}
    kinds: list[PartKind] = []
    if any(found.runs_named_code for name, found in project.registry.found.items() if name in bare):
        kinds += (PartKind.HARNESS, PartKind.FUNCTION)
    if any(front_ends.named(name).collects_tests for name in bare):
        kinds.append(PartKind.TESTS)
    return [
        part
        for part in project.of(*kinds, PartKind.SERVER, PartKind.CLUSTER)
        if re.split("[:@]", part.selections[0])[0] in bare or part.name in subjects
    ]


def _command(part: Part) -> str:
    return shlex.join(["fuzz", "run", *part.arguments])


def _entry(part: Part) -> dict[str, Any]:
    record = {"name": part.name, "kind": part.kind, "selections": part.selections}
    return record | {"command": _command(part)}


def _shown(selections: tuple[str, ...], known: Registry) -> list[tuple[Found, set[str] | None]]:
    """Return the targets to list, each with the checks and subjects to show, or None for all."""
    from fuzzfarm.targets.discovery import selection

    if not selections:
        return [(found, None) for found in known.found.values()]
    # A selection without a subject lists all subjects, not only the default one.
    texts = [text if "@" in text or not text else f"{text}@*" for text in selections]
    shown: dict[str, set[str]] = {}
    for text in texts:
        matches = list(_awaiting_argument(text, known))
        try:
            jobs = selection.select([text], known, suites=True)
        except FarmError:
            if not matches:
                raise
            jobs = []
        runnable = ((it.found.name, it.check_name, it.subject_name) for it in jobs)
        for target, check, subject in (*runnable, *matches):
            shown.setdefault(target, set()).update((f":{check}", f"@{subject.partition('://')[0]}"))
    return [(known.found[name], names) for name, names in shown.items()]


def _awaiting_argument(text: str, known: Registry) -> Iterator[tuple[str, str, str]]:
    """Yield the target, check and subject of each match that needs an argument to become a job."""
    from fuzzfarm.targets.discovery.patterns import parse
    from fuzzfarm.targets.discovery.selection import applicable

    pattern = parse(text)
    if pattern.argument or pattern.version or pattern.fault:
        return
    globs = [(it or "*").casefold() for it in (pattern.target, pattern.check, pattern.subject)]
    for found in known.found.values():
        for check_name, check in found.target.checks.items():
            for name in applicable(found, check):
                names = (found.name, check_name, name)
                is_match = all(map(fnmatch.fnmatchcase, names, globs))
                if is_match and found.target.subjects[name].argument:
                    yield names


def _record(found: Found, shown: set[str] | None) -> dict[str, Any]:
    from fuzzfarm.targets.discovery.requirements import check_requirements, installed
    from fuzzfarm.targets.discovery.selection import applicable

    return {
        "name": found.name,
        "summary": found.summary,
        "module": found.module,
        "on_purpose": found.target.on_purpose,
        "checks": [
            {
                "name": name,
                "kind": type(check).__name__.lower(),
                "summary": check.summary,
                "subjects": applicable(found, check),
            }
            for name, check in found.target.checks.items()
            if shown is None or f":{name}" in shown
        ],
        "subjects": [
            {
                "name": name,
                "selected": f"{name}://{subject.argument}" if subject.argument else name,
                "summary": subject.summary,
                "package": subject.package,
                "version": installed(subject.package) if subject.package else None,
                "missing": check_requirements(subject),
            }
            for name, subject in found.target.subjects.items()
            if shown is None or f"@{name}" in shown
        ],
    }


def _text(target: dict[str, Any], *, is_verbose: bool) -> str:
    rows = [(f":{check['name']}", check["kind"], check["summary"]) for check in target["checks"]]
    for subject in target["subjects"]:
        name = f"@{subject['selected']}"
        if not is_verbose:
            name = short_form(target["name"] + name).removeprefix(target["name"])
        rows.append((name, _version(subject), subject["summary"]))
    widths = [max(len(row[column]) for row in rows) for column in (0, 1)]
    lines = [f"{target['name']}  {target['summary']}".rstrip()]
    lines += [f"  {name:{widths[0]}}  {what:{widths[1]}}  {text}" for name, what, text in rows]
    return "\n".join(lines)


def _version(subject: dict[str, Any]) -> str:
    if subject["selected"] != subject["name"]:
        return "provided by you"
    if subject["missing"]:
        return f"missing {', '.join(subject['missing'])}"
    if subject["package"] is None:
        return "no package needed"
    return f"{subject['package']} {subject['version'] or 'missing'}"
