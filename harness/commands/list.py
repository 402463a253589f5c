"""`fuzz list`: shows the available targets, checks and subjects."""

from __future__ import annotations

import fnmatch
import json
import pathlib
import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import click

from fuzzfarm.harness import completion
from fuzzfarm.harness.commands import help_texts
from fuzzfarm.targets.discovery.registry import Found, Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import front_ends


@click.command("list")
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
def command(selections: tuple[str, ...], as_json: bool) -> None:
    """List the available targets, checks and subjects.

    \b
    Examples:
      fuzz list       # show all that can be fuzzed
      fuzz list resp  # show the checks and subjects of one target

    A target groups checks (properties to test, shown as :CHECK) and subjects (implementations under
    test, shown as @SUBJECT).

    Each SELECTION is TARGET[:CHECK][@SUBJECT] and may contain globs, for example resp, 'resp:*' or
    '*@hiredis'. The default is to list everything, including the harnesses, functions, Hypothesis
    tests, servers and clusters of your project.
    """
    from fuzzfarm.targets.discovery import registry

    known = registry.discover()
    broken = [{"name": item.name, "error": str(item.error)} for item in known.broken]
    code, others = _own_code(selections, broken)
    shown = _shown(others, known) if others or not selections else []
    targets = [_record(found, names) for found, names in shown]
    tests = _tests(selections, broken)
    # A target that is named without a subject is listed with the project's entries for it.
    bare = {text.partition(":")[0].casefold() for text in others if "@" not in text}
    if any(found.runs_named_code and found.name in bare for found, _ in shown):
        code += _of_targets(_own_code((), broken)[0], bare)
    if any(front_ends.named(name).collects_tests for name in bare):
        tests += _tests((), broken)
    servers, clusters = _servers(known, broken), _clusters(known, broken)
    if not (selections or code or tests or servers or clusters or broken):
        code = _packages(known)
    if selections:
        servers, clusters = (_of_targets(it, bare, others) for it in (servers, clusters))
    if as_json:
        project = [*code, *tests, *servers, *clusters]
        record = {"targets": targets, "project": project, "broken": broken}
        click.echo(json.dumps(record, indent=2, ensure_ascii=False))
        return
    own = [
        "\n".join([heading, *(f"  {it['kind']:8}  {it['command']}" for it in records)])
        for heading, records in (
            ("your packages", [it for it in code if it["kind"] == "package"]),
            (
                "your harnesses and functions",
                [it for it in code if it["kind"] in ("harness", "function")],
            ),
            ("your applications", [it for it in code if it["kind"] == "application"]),
            ("your Hypothesis tests", tests),
            ("your servers", servers),
            ("your clusters", clusters),
        )
        if records
    ]
    click.echo("\n\n".join([*map(_text, targets), *own]))
    for item in broken:
        click.echo(f"broken: {item['name']}: {item['error']}", err=True)


def _packages(known: Registry) -> list[dict[str, Any]]:
    """Return the records of the project's packages, unless it has targets that run instead."""
    from fuzzfarm.targets.discovery.project_code import own_packages
    from fuzzfarm.targets.discovery.project_targets import own_targets

    found = [] if own_targets(known) else own_packages()
    return [_entry(it.name, it.kind, it.selections[0], it.name) for it in found]


def _of_targets(
    records: list[dict[str, Any]], names: set[str], selections: Sequence[str] = ()
) -> list[dict[str, Any]]:
    """Return the records of these targets, and those whose name is the subject of a selection."""
    subjects = {text.partition("@")[2].rpartition("://")[2] for text in selections}
    return [
        it
        for it in records
        if re.split("[:@]", it["selections"][0])[0] in names or it["name"] in subjects
    ]


def _tests(selections: tuple[str, ...], broken: list[dict[str, str]]) -> list[dict[str, Any]]:
    """Return the records of the selected Hypothesis tests, or without selections the project's."""
    from fuzzfarm.targets.discovery.own_code import suite_of
    from fuzzfarm.targets.discovery.project_targets import own_tests

    texts = [*filter(_is_suite, selections)] if selections else _configured(own_tests, broken)
    return [_entry(text, "tests", suite_of(text), text) for text in texts]


def _is_suite(text: str) -> bool:
    """Return whether an argument is a file with Hypothesis tests, or a folder that holds one."""
    from fuzzfarm.targets.discovery.hypothesis_files import has_tests
    from fuzzfarm.targets.discovery.own_code import selections_of, suite_of

    path = pathlib.Path(text.partition("::")[0])
    return suite_of(text) in selections_of(text) and (path.is_file() or has_tests(path))


def _servers(known: Registry, broken: list[dict[str, str]]) -> list[dict[str, Any]]:
    """Return the records of the project's servers with a command. Add an error to `broken`."""
    from fuzzfarm.targets.discovery.server_subjects import own_selections

    texts = _configured(lambda: own_selections(known.found), broken)
    return [_entry(text.partition("@")[2], "server", text, text) for text in texts]


def _clusters(known: Registry, broken: list[dict[str, str]]) -> list[dict[str, Any]]:
    """Return the records of the project's clusters. Add an error to `broken`."""
    from fuzzfarm.targets.frontends.cluster.describing import is_available, own_selections

    texts = _configured(own_selections, broken) if is_available(known) else ()
    return [_entry(text.partition("@")[2], "cluster", text, text) for text in texts]


def _configured(read: Callable[[], Sequence[str]], broken: list[dict[str, str]]) -> Sequence[str]:
    try:
        return read()
    except FarmError as error:
        if all(str(error) != item["error"] for item in broken):
            broken.append({"name": "pyproject.toml", "error": str(error)})
        return []


def _entry(name: str, kind: str, selection: str, argument: str) -> dict[str, Any]:
    command = shlex.join(["fuzz", "run", argument])
    return {"name": name, "kind": kind, "selections": [selection], "command": command}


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
    return records, tuple(text for text in selections if not found[text] and not _is_suite(text))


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
