"""`fuzz suggest`: lists the functions and harnesses to fuzz, or prints a brief for properties."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import shlex
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final

import click

from fuzzfarm.harness.commands.options import help_texts
from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.support.subcommands import python_option
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.errors import FarmError

if TYPE_CHECKING:
    from fuzzfarm.harness.measurement.gaps.brief_records import Brief
    from fuzzfarm.harness.planning.suggested_subjects import Tried
    from fuzzfarm.harness.planning.suggestions import Offers
    from fuzzfarm.targets.frontends.pyfunction.suggesting.ranking import Suggestion

LIMIT: Final = 8
NEW_ADAPTER: Final = "fuzz new {target} --for {code}"
_MOST_FAILURES: Final = 4
_ISOLATED: Final = "--isolated"
_NO_OFFER: Final = (
    "the settings would let such a run reach your servers: to get its command, remove "
    "`connect`, `isolated = false` and `network = true` from [tool.fuzzfarm.sandbox]"
)
_OTHER_WAYS: Final = {
    "rust": "the targets of cargo-fuzz, for any other function: begin with `cargo fuzz init`",
    "go": "Go's fuzz tests, for any other function: write a `func FuzzName(f *testing.F)`",
    "c": "libFuzzer binaries, for any other function: build one with `clang -fsanitize=fuzzer`",
    "javascript": "any server in [tool.fuzzfarm.servers]: see `fuzz list api` and `fuzz list wire`",
}
BRIEF_LIMIT: Final = 15
PYTEST: Final = "With --properties, read the Hypothesis tests in PATH (default: all)."


@click.command("suggest")
@click.argument("package", required=False)
@click.option(
    "--limit",
    type=click.IntRange(min=1),
    metavar="N",
    help=f"Suggest at most N functions (default: {LIMIT}, or {BRIEF_LIMIT} with --properties).",
)
@click.option(
    "--write",
    is_flag=True,
    help="Add the subjects and functions to pyproject.toml, for `fuzz run` and `fuzz gate`.",
)
@click.option("--properties", is_flag=True, help="Show the code that needs Hypothesis tests.")
@click.option("--base", metavar="REV", help="With --properties, show only changes since REV.")
@click.option("--pytest", "suites", multiple=True, metavar="PATH", help=PYTEST)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
@python_option
def command(
    package: str | None, limit: int | None, write: bool, as_json: bool, **brief: Any
) -> None:
    """Suggest functions to fuzz, or properties to write.

    \b
    Examples:
      fuzz suggest                     # suggest functions of this project
      fuzz suggest mylib --write       # save them in pyproject.toml
      fuzz suggest mylib --properties  # show what needs a property

    PACKAGE is an import name, a distribution name or a path. The default is the packages of your
    project. The candidates in their source code are imported and called with a few inputs, in the
    sandbox and isolated from your servers. Only those that run get a command. Code that almost fits
    a built-in target gets the command that writes an adapter.

    In Rust, Go, JavaScript, TypeScript and C, it lists the fuzz targets, and the code that may fit
    a built-in target, with the `fuzz new` command for it.

    Functions that use the network, prompt the user, start processes or change files are listed
    separately, and are not called. The suggested commands and entries are isolated, so that they
    cannot reach a server that you have running.

    With --properties, PACKAGE may be one module. Its ordinary tests and examples run in isolation,
    and its Hypothesis tests as for `fuzz coverage`.
    """
    if brief.pop("properties"):
        if write:
            raise FarmError("a brief is only printed: remove --write, or --properties")
        _print_brief(_brief(package, limit or BRIEF_LIMIT, **brief), as_json=as_json)
    elif any(brief.values()):
        raise FarmError("--base, --pytest and --home apply to a brief: add --properties")
    else:
        _print_functions(package, limit or LIMIT, write=write, as_json=as_json)


def _brief(
    package: str | None,
    limit: int,
    base: str | None,
    suites: Sequence[str],
    home: pathlib.Path | None,
) -> Brief:
    from fuzzfarm.harness.changes import changed_files
    from fuzzfarm.harness.measurement.gaps import brief
    from fuzzfarm.harness.support.home import default_root, open_home
    from fuzzfarm.targets.discovery.project_targets import own_tests
    from fuzzfarm.targets.frontends.pyfunction.suggesting import packages

    sources = packages.sources_of(package)
    if len(sources) != 1:
        names = ", ".join(source.module for source in sources) or "none"
        raise FarmError(
            f"a brief is about one package (found: {names}): name it, as in "
            "`fuzz suggest mylib --properties`"
        )
    changes = None if base is None else changed_files.changes(pathlib.Path.cwd(), base, os.environ)
    if changes is not None and changes.unknown:
        raise FarmError(f"--base {base}: {changes.unknown}")
    request = brief.BriefRequest(sources[0], suites or own_tests(), changes, limit)
    return brief.build(request, open_home(home or default_root()))


def _print_brief(brief: Brief, *, as_json: bool) -> None:
    from fuzzfarm.harness.measurement.gaps import brief_text

    if as_json:
        click.echo(json.dumps(dataclasses.asdict(brief), indent=2))
    else:
        click.echo("\n".join(brief_text.lines(brief)))


@progress.phase("reading the source code")
def _print_functions(package: str | None, limit: int, *, write: bool, as_json: bool) -> None:
    from fuzzfarm.harness.planning import suggestions
    from fuzzfarm.targets.discovery import other_languages
    from fuzzfarm.targets.discovery.project_code import is_project
    from fuzzfarm.targets.frontends.pyfunction.suggesting import packages, programs
    from fuzzfarm.targets.support.user_code import project_root

    is_folder = package is None or os.path.isdir(package)  # noqa: PTH112 - it never raises an error
    folder = pathlib.Path(package or project_root()).resolve()
    language = other_languages.language_at(folder) if is_folder else ""
    fits = programs.fits(folder) if is_folder and (language or is_project(folder)) else []
    try:
        sources = packages.sources_of(package)
    except FarmError:
        if not (language or fits):
            raise
        sources = []
    harnesses = _harnesses(package)
    if not (sources or harnesses or language or fits):
        raise FarmError(
            "this folder has no packages or harnesses: run the command in your project, or name a "
            "package, as in `fuzz suggest mylib`"
        )
    offers = suggestions.offers(sources, harnesses, limit)
    if permissions.lifted_isolation():
        offers = _without_subjects(offers)
    functions = [_isolated(suggestion) for suggestion in offers.functions]
    written, saved = _write(functions, offers.subjects) if write else ([], [])
    record = {
        "packages": [source.module for source in sources],
        "whole": [_package_command(name) for name in offers.packages],
        "suggestions": [_suggestion(it) for it in functions],
        "unsafe": [{"name": it.entry.name, "reason": it.unsafe} for it in offers.unsafe],
        "harnesses": [_harness(path, offers) for path in harnesses],
        "subjects": [_subject(it) for it in offers.subjects],
        "near_misses": [_near_miss(it) for it in offers.near_misses],
        "failed": _failures(offers),
        "untried": offers.untried,
        "programs": [fit._asdict() for fit in fits[:limit]],
        "written": written,
        "written_subjects": saved,
    }
    if as_json:
        click.echo(json.dumps(record, indent=2))
    else:
        click.echo(_text(record, "" if sources else language, hint=not write))


def _isolated(suggestion: Suggestion) -> Suggestion:
    """Return a suggestion that cannot reach the user's servers, since the user did not name it."""
    entry = dataclasses.replace(suggestion.entry, isolated=True)
    return dataclasses.replace(suggestion, entry=entry)


def _without_subjects(offers: Offers) -> Offers:
    """Return the offers for a project whose settings let subjects reach the user's servers."""
    if names := ", ".join(it.candidate.code for it in (*offers.subjects, *offers.near_misses)):
        click.echo(f"{names} may fit a built-in target, but {_NO_OFFER}", err=True)
    return dataclasses.replace(offers, subjects=[], near_misses=[])


def _package_command(name: str) -> str:
    return _command([name, _ISOLATED] if permissions.lifted_isolation() else [name])


def _subject(tried: Tried) -> dict[str, Any]:
    candidate, result = tried
    return {
        "target": candidate.target,
        "code": candidate.code,
        "methods": dict(candidate.methods),
        "shape": result.shape or None,
        "bug": result.reason or None,
        "command": _command([candidate.selection]),
    }


def _near_miss(tried: Tried) -> dict[str, str]:
    candidate, result = tried
    return {
        "target": candidate.target,
        "code": candidate.code,
        "reason": result.reason,
        "command": NEW_ADAPTER.format(target=candidate.target, code=shlex.quote(candidate.code)),
    }


def _failures(offers: Offers) -> list[dict[str, str]]:
    """Return the code that does not run. A module that cannot be imported stands for all in it."""
    reasons = {result.module or name: result.reason for name, result in offers.failures.items()}
    return [{"name": name, "reason": reason} for name, reason in reasons.items()]


def _subject_lines(subjects: Sequence[dict[str, Any]], *, hint: bool) -> list[str]:
    lines = ["These fit built-in targets, which also find wrong answers:"]
    for subject in subjects:
        lines.append(f"  {subject['command']}")
        if subject["bug"]:
            lines.append(f"      # {subject['bug']}")
    if hint:
        lines += [
            "",
            "Add --save to such a run to save its subject and the promises that it keeps.",
        ]
    return lines


def _failure_lines(failures: Sequence[dict[str, str]]) -> list[str]:
    lines = ["Left out, because they do not run:"]
    for failure in failures[:_MOST_FAILURES]:
        name = failure["name"]
        lines.append(f"  {name}: {failure['reason'].removeprefix(name).lstrip(': ')}")
    if more := len(failures[_MOST_FAILURES:]):
        lines.append(f"  and {more} more, which --json lists")
    return lines


def _harnesses(package: str | None) -> list[str]:
    """Return the harnesses in the given folder, or else in the project."""
    from fuzzfarm.targets.discovery import project_code

    if package is not None and os.path.isdir(package):  # noqa: PTH112 - it never raises an error
        paths = [os.path.relpath(it) for it in project_code.harnesses_below(pathlib.Path(package))]
    else:
        paths = []
    paths += (it.name for it in project_code.own_harnesses(lambda it: click.echo(it, err=True)))
    return list(dict.fromkeys(paths))


def _harness(path: str, offers: Offers) -> dict[str, Any]:
    has_failed = path in offers.failures
    return {"path": path, "command": _command([path, _ISOLATED]), "has_failed": has_failed}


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


def _write(
    functions: Sequence[Suggestion], subjects: Sequence[Tried]
) -> tuple[list[str], list[str]]:
    """Save the suggestions in the project's settings, and return the new functions and subjects."""
    from fuzzfarm.harness.output.wording import counted
    from fuzzfarm.targets.discovery import default_subjects, saved_subjects
    from fuzzfarm.targets.frontends.pyfunction.suggesting import saving

    file = saved_subjects.settings_file()
    added = saving.add(file, [function.entry for function in functions])
    saved = []
    for candidate, _ in subjects:
        code = default_subjects.importable(candidate.code, pathlib.Path.cwd())
        if not saved_subjects.is_rejected(code):
            saved_subjects.save(candidate.target, code, {"methods": candidate.methods or None})
            saved.append(f"{candidate.target}@{candidate.code}")
    counts = {"subject": len(saved), "function": len(added)}
    new = " and ".join(counted(count, noun) for noun, count in counts.items() if count)
    if new:
        click.echo(f"added {new} to {os.path.relpath(file)}: `fuzz run` runs them", err=True)
    else:
        click.echo(f"{os.path.relpath(file)} is unchanged", err=True)
    return added, saved


def _next_steps(saved: Sequence[str]) -> list[str]:
    from fuzzfarm.targets.discovery.default_subjects import save_command

    targets = dict.fromkeys(selection.partition("@")[0] for selection in saved)
    heading = "To save the promises that each subject keeps, run:"
    return [heading, *(f"  {save_command(target)}" for target in targets)]


def _program_lines(programs: Sequence[dict[str, Any]]) -> list[str]:
    lines = ["These look like subjects of built-in targets, which also find wrong answers."]
    lines.append("Each command writes a small program, in which you fill in the calls:")
    for program in programs:
        lines += ["", f"  {program['command']}", *(f"      # {code}" for code in program["code"])]
    return lines


def _without_program_lines(language: str, *, has_harnesses: bool) -> list[str]:
    lines = [
        "Nothing here looks like a new subject for a built-in target. If you have one, run",
        f"`fuzz new TARGET --language {language}`, where TARGET is:",
        "  resp, mysql, wasm   a parser of the Redis or MySQL protocol, or of WebAssembly",
        "  sql, path           a normalizer of SQL, or a resolver of URL paths",
        "  kv, gossip          a key-value store or a cache, or a gossip node",
        "  scheduler           a scheduler or a cron library",
    ]
    if not has_harnesses:
        lines.append(f"`fuzz run` also runs {_OTHER_WAYS[language]}.")
    return lines


def _function_lines(functions: Sequence[dict[str, Any]], packages: str) -> list[str]:
    lines = [f"Functions of {packages}, best first:"]
    for it in functions:
        lines += ["", f"  {it['command']}", f"      # {', '.join(it['reasons'])}"]
        lines += [f"      # caution: {it['caution']}"] if it["caution"] else []
    return lines


def _omissions(record: dict[str, Any]) -> Iterator[list[str]]:
    """Yield the sections about the code that gets no command."""
    if record["unsafe"]:
        rows = (f"  {it['name']}: {it['reason']}" for it in record["unsafe"])
        yield ["Left out, because they are unsafe to call with arbitrary input:", *rows]
    if record["failed"]:
        yield _failure_lines(record["failed"])
    if record["untried"]:
        advice = "To try them, name a part of the package, as in `fuzz suggest mylib.storage`."
        yield [f"Candidates for which no time was left: {record['untried']}. {advice}"]


def _text(record: dict[str, Any], language: str, *, hint: bool) -> str:
    """Return the output. `language` is that of a project without Python packages."""
    names = ", ".join(record["packages"])
    sections = (
        [["The whole public API:", *(f"  {it}" for it in record["whole"])]]
        if record["whole"]
        else []
    )
    if record["subjects"]:
        sections.append(_subject_lines(record["subjects"], hint=hint))
    if record["near_misses"]:
        rows = (f"  {it['command']}  # {it['reason']}" for it in record["near_misses"])
        sections.append(["These need an adapter, which each command writes:", *rows])
    if record["suggestions"]:
        sections.append(_function_lines(record["suggestions"], names))
    elif names and not (record["failed"] or record["subjects"] or record["near_misses"]):
        advice = "You can still name one: fuzz run MODULE:FUNCTION"
        sections.append([f"No function of {names} looks like a safe entry point. {advice}"])
    sections += _omissions(record)
    if record["programs"]:
        sections.append(_program_lines(record["programs"]))
    elif language:
        sections.append(_without_program_lines(language, has_harnesses=bool(record["harnesses"])))
    if harnesses := [it["command"] for it in record["harnesses"] if not it["has_failed"]]:
        sections.append(["Harnesses:", *(f"  {command}" for command in harnesses)])
    if hint and (record["suggestions"] or record["subjects"]):
        sections.append(["Add --write to save these suggestions in pyproject.toml."])
    if record["written_subjects"]:
        sections.append(_next_steps(record["written_subjects"]))
    return "\n\n".join("\n".join(lines) for lines in sections)
