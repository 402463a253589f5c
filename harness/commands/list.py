"""`fuzz list`: shows the available targets, checks and subjects."""

from __future__ import annotations

import fnmatch
import json
import os
import pathlib
import re
import shlex
import sys
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final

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
from fuzzfarm.targets.toolkit.kinds import CODE

if TYPE_CHECKING:
    from fuzzfarm.targets.kit.promises import Promises, Setting
    from fuzzfarm.targets.toolkit.rules import Rule

Row = tuple[str, ...]
COLUMNS: Final = 80
"""The width of the overview, unless it goes to a terminal."""
TARGET_COLUMNS: Final = 100
"""The width of a target's description, unless it goes to a terminal."""
FEWEST_TEXT_COLUMNS: Final = 30
MOST_MEANINGS: Final = 8
"""The number of observed promises whose meanings are shown without --verbose."""
MOST_PARTS: Final = 14
"""The number of lines that the overview has for the project, so that it fits into 24."""
VERBOSE = "Explain each word of the selected targets. Without a selection, list everything."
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
      fuzz list resp  # show the checks, subjects and promises of one target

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
        if selections:
            # A selection of some checks or subjects asks for its jobs, and not for long tables.
            texts = [
                _described(it, known.found[it["name"]], is_verbose=is_verbose)
                if is_verbose or it["name"] in selections
                else _text(it, is_verbose=False, width=fitting.columns() or TARGET_COLUMNS)
                for it in targets
            ]
            blocks = [*texts, *_sections(parts)]
        else:
            blocks = [*_sections(parts), *(_text(it, is_verbose=is_verbose) for it in targets)]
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
    for_code = [name for name in names if _tests_code(project.registry.found[name])]
    groups = {
        "targets for your functions and classes": for_code,
        "other targets": [name for name in names if name not in for_code],
    }
    width = fitting.columns() or COLUMNS
    for heading, group in groups.items():
        if group:
            yield from ("", heading)
            yield from _wrapped("  ", ", ".join(group), width)
    yield from ("", "`fuzz list resp` describes one target; `fuzz list --verbose` lists everything")


def _tests_code(found: Found) -> bool:
    """Return whether a target is a kit, or one of the built-in ones that have the same parts."""
    return found.is_kit or (found.built_in and (found.folder / "checks" / "rules.py").is_file())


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


def _text(target: dict[str, Any], *, is_verbose: bool, width: int = sys.maxsize) -> str:
    rows = [(f":{check['name']}", check["kind"], check["summary"]) for check in target["checks"]]
    for subject in target["subjects"]:
        name = f"@{subject['selected']}"
        if not is_verbose:
            name = short_form(target["name"] + name).removeprefix(target["name"])
        rows.append((name, _version(subject), subject["summary"]))
    heading = _wrapped(f"{target['name']}  ", target["summary"], width)
    return "\n".join([*heading, *_table(rows, width)])


def _described(target: dict[str, Any], found: Found, *, is_verbose: bool) -> str:
    """Return a selected target with its checks, its subjects and its promises."""
    width = fitting.columns() or TARGET_COLUMNS
    sections: dict[str, Sequence[Row]] = {}
    has_promises = _tests_code(found) and any(it["name"] == CODE for it in target["subjects"])
    if has_promises:
        from fuzzfarm.targets.kit import promises

        declared = promises.of_subject(found.target.subjects[CODE], is_built_in=found.built_in)
        sections = _promise_sections(declared, is_verbose=is_verbose)
    if is_verbose:
        faults = [(name, fault.summary) for name, fault in found.target.faults.items()]
        sections["bugs that can be injected into its reference"] = faults
    blocks = [_text(target, is_verbose=is_verbose, width=width)]
    for heading, rows in sections.items():
        if rows:
            blocks.append("\n".join([heading, *_table(rows, width)]))
    if has_promises and found.built_in and not is_verbose:
        blocks.append(f"`fuzz list {found.name} -v` explains each word, and lists every promise")
    return "\n\n".join(blocks)


def _promise_sections(declared: Promises, *, is_verbose: bool) -> dict[str, Sequence[Row]]:
    """Return the rows below each heading."""

    def of_rules(rules: Iterable[Rule]) -> list[Row]:
        return [(rule.name, _sentence(rule) if is_verbose else rule.sentence) for rule in rules]

    settings = [row for it in declared.settings for row in _setting_rows(it, is_verbose=is_verbose)]
    observed: list[Row] = [*declared.observed.items()]
    if len(observed) > MOST_MEANINGS and not is_verbose:
        observed = [(", ".join(declared.observed),)]
    operations = [(", ".join(declared.operations),)] if declared.operations else []
    sections: dict[str, Sequence[Row]] = {
        "promises that every implementation must keep": of_rules(declared.required),
        "optional promises, as settings with their defaults": settings,
        "optional promises that a run observes (`provides` and `lacks`)": observed,
        "operations (the keys of `methods`)": operations,
    }
    if is_verbose:
        sections["what the optional promises demand"] = of_rules(declared.optional)
        sections["promises of servers, clients and built-in subjects"] = of_rules(
            declared.of_others
        )
    return sections


def _sentence(rule: Rule) -> str:
    needs = f"; settings: {', '.join(rule.needs)}" if rule.needs else ""
    return f"{rule.sentence} (harm: {rule.severity}; source: {rule.source}{needs})"


def _setting_rows(setting: Setting, *, is_verbose: bool) -> Iterator[Row]:
    has_default = setting.default is False or setting.default
    name = f"{setting.key} = {json.dumps(setting.default)}" if has_default else setting.key
    yield name, setting.meaning
    if is_verbose:
        yield from ((f"  {word}", meaning) for word, meaning in setting.words.items())
    elif setting.words:
        amount = "Any" if isinstance(setting.default, tuple) else "One"
        yield "", f"{amount} of: {', '.join(setting.words)}"


def _table(rows: Sequence[Row], width: int) -> Iterator[str]:
    """Yield aligned rows, whose last column continues on further lines."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for *cells, text in rows:
        start = "".join(f"{cell:{size}}  " for cell, size in zip(cells, widths, strict=False))
        yield from _wrapped(f"  {start}", text, width)


def _wrapped(start: str, text: str, width: int) -> list[str]:
    room = max(width - len(start), FEWEST_TEXT_COLUMNS)
    lines = textwrap.wrap(text, room, break_on_hyphens=False, break_long_words=False) or [""]
    return [f"{start}{lines[0]}".rstrip(), *(" " * len(start) + line for line in lines[1:])]


def _version(subject: dict[str, Any]) -> str:
    if subject["selected"] != subject["name"]:
        return "provided by you"
    if subject["missing"]:
        return f"missing {', '.join(subject['missing'])}"
    if subject["package"] is None:
        return "no package needed"
    return f"{subject['package']} {subject['version'] or 'missing'}"
