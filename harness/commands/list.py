"""`fuzz list`: shows the available targets, checks and subjects."""

from __future__ import annotations

import json
import shlex
from collections.abc import Callable
from typing import Any

import click

from fuzzfarm.harness import completion
from fuzzfarm.harness.commands import help_texts
from fuzzfarm.targets.discovery.registry import Found, Registry
from fuzzfarm.targets.support.errors import FarmError


@click.command("list")
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
def command(selections: tuple[str, ...], as_json: bool) -> None:
    """List the available targets, checks and subjects.

    A target groups checks (properties to test, shown as :CHECK) and subjects (implementations under
    test, shown as @SUBJECT).

    Each SELECTION is TARGET[:CHECK][@SUBJECT] and may contain globs, for example resp, 'resp:*' or
    '*@hiredis'. The default is to list everything, including the harnesses and functions of your
    project.
    """
    from fuzzfarm.targets.discovery import registry

    known = registry.discover()
    broken = [{"name": item.name, "error": str(item.error)} for item in known.broken]
    code, others = _own_code(selections, broken)
    shown = _shown(others, known) if others or not selections else []
    targets = [_record(found, names) for found, names in shown]
    servers = [] if selections else _servers(known, broken)
    clusters = [] if selections else _clusters(known, broken)
    if as_json:
        record = {"targets": targets, "project": [*code, *servers, *clusters], "broken": broken}
        click.echo(json.dumps(record, indent=2, ensure_ascii=False))
        return
    own = [
        "\n".join([heading, *(f"  {it['kind']:8}  {it['command']}" for it in records)])
        for heading, records in (
            ("your harnesses and functions", code),
            ("your servers", servers),
            ("your clusters", clusters),
        )
        if records
    ]
    click.echo("\n\n".join([*map(_text, targets), *own]))
    for item in broken:
        click.echo(f"broken: {item['name']}: {item['error']}", err=True)


def _servers(known: Registry, broken: list[dict[str, str]]) -> list[dict[str, Any]]:
    """Return the records of the project's servers with a command. Add an error to `broken`."""
    from fuzzfarm.targets.discovery.server_subjects import own_selections

    return _configured("server", lambda: own_selections(known.found), broken)


def _clusters(known: Registry, broken: list[dict[str, str]]) -> list[dict[str, Any]]:
    """Return the records of the project's clusters. Add an error to `broken`."""
    from fuzzfarm.targets.cluster.describing import own_selections

    is_available = "cluster" in known.found and known.found["cluster"].built_in
    return _configured("cluster", own_selections, broken) if is_available else []


def _configured(
    kind: str, selections: Callable[[], tuple[str, ...]], broken: list[dict[str, str]]
) -> list[dict[str, Any]]:
    try:
        texts = selections()
    except FarmError as error:
        if all(str(error) != item["error"] for item in broken):
            broken.append({"name": "pyproject.toml", "error": str(error)})
        return []
    return [
        {
            "name": text.partition("@")[2],
            "kind": kind,
            "selections": [text],
            "command": shlex.join(["fuzz", "run", text]),
        }
        for text in texts
    ]


def _own_code(
    selections: tuple[str, ...], broken: list[dict[str, str]]
) -> tuple[list[dict[str, Any]], tuple[str, ...]]:
    """Return the records of the selected harnesses and functions, and the other selections.

    Without selections, these are the project's own, and an error in them is added to `broken`.
    """
    from fuzzfarm.targets.discovery import project_code

    found = {text: project_code.named(text) for text in selections}
    code = [own for group in found.values() for own in group]
    try:
        code += [] if selections else project_code.own_code(lambda it: click.echo(it, err=True))
    except FarmError as error:
        broken.append({"name": "pyproject.toml", "error": str(error)})
    records = [
        {
            "name": own.name,
            "kind": own.kind,
            "selections": own.selections,
            "command": shlex.join(["fuzz", "run", *own.arguments]),
        }
        for own in code
    ]
    return records, tuple(text for text in selections if not found[text])


def _shown(selections: tuple[str, ...], known: Registry) -> list[tuple[Found, set[str] | None]]:
    """Return the targets to list, each with the checks and subjects to show, or None for all."""
    from fuzzfarm.targets.discovery import selection

    if not selections:
        return [(found, None) for found in known.found.values()]
    # A selection without a subject lists all subjects, not only the default one.
    texts = [text if "@" in text or not text else f"{text}@*" for text in selections]
    shown: dict[str, set[str]] = {}
    for item in selection.select(texts, known, suites=True):
        names = shown.setdefault(item.found.name, set())
        names.update((f":{item.check_name}", f"@{item.subject_name.partition('://')[0]}"))
    return [(known.found[name], names) for name, names in shown.items()]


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


def _text(target: dict[str, Any]) -> str:
    rows = [(f":{check['name']}", check["kind"], check["summary"]) for check in target["checks"]]
    rows += [
        (f"@{subject['selected']}", _version(subject), subject["summary"])
        for subject in target["subjects"]
    ]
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
