"""`fuzz coverage`: reports which lines and branches of a subject the corpus covers."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import re
import shlex

import click

from fuzzfarm.harness import completion, line_coverage
from fuzzfarm.harness.commands import help_texts
from fuzzfarm.harness.commands.sandbox_option import no_sandbox
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.home import Home, default_root, open_home
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.line_coverage import Part
from fuzzfarm.harness.runs.planning import selected
from fuzzfarm.harness.subcommands import python_option
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.temporary_folders import temporary_folder

HTML = "Write the HTML report to DIR (default: under coverage/ in the state directory)."
TRACER = "coverage>=7.4"
_WORKER = re.compile(r"#\d+$")
"""The suffix of a job's name that numbers its worker."""
_PARAMETRIZED = re.compile(r"[^\s@']+\.py::[\w:]+\[.*\]")
_NATIVE_TOOLS = {"cargo": "`cargo fuzz coverage`", "package": "`go test -cover`"}
"""The coverage tools for the subjects of native targets."""
MAX_FOLDER_NAME = 120
"""The maximum length of the name of an HTML report's folder."""


@click.command("coverage")
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--pytest", "suites", multiple=True, metavar="PATH", help=help_texts.PYTEST)
@click.option("--html", type=pathlib.Path, metavar="DIR", help=HTML)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
@python_option
@no_sandbox
def command(
    selections: tuple[str, ...],
    suites: tuple[str, ...],
    html: pathlib.Path | None,
    home: pathlib.Path | None,
    as_json: bool,
) -> int:
    """Report the line and branch coverage of the corpus.

    Each SELECTION is TARGET[:CHECK][@SUBJECT[==VERSION]], a path or a function, as for `fuzz run`.
    The seeds and stored inputs of the selected checks run once under coverage.py, and the result is
    written as a table and as HTML. Use `fuzz run` first, or only the seeds are measured.

    Hypothesis tests also run their explicit examples. The test code itself is not measured.
    """
    selections = tuple(dict.fromkeys(selected(tuple(map(_as_selection, selections)), suites)))
    store = open_home(home or default_root())
    selections = _without_native(selections, store)
    jobs = _jobs(selections, store)
    name = short_form(selections[0]) if len(selections) == 1 else "selections"
    pages = (html or store.root / "coverage" / _folder(name)).absolute()
    inputs = lost = 0
    with temporary_folder("fuzzfarm-coverage-") as scratch:
        folders = []
        for number, job in enumerate(jobs):
            folders.append(scratch / str(number))
            done, died = line_coverage.trace(job, line_coverage.inputs_of(job, store), folders[-1])
            inputs, lost = inputs + done, lost + died
            click.echo(f"{short_form(job.name)}: {done:,} inputs", err=True)
        *files, total = line_coverage.combine(folders, pages)
    if not inputs:
        click.echo("no stored inputs were run: `fuzz run` collects them", err=True)
    if lost:
        click.echo(
            f"{lost} batches of inputs crashed or timed out, so their coverage is missing", err=True
        )
    if not files:
        raise FarmError(
            f"{inputs} inputs covered no line of {', '.join(selections)}: only Python code can be "
            "measured"
        )
    _show(files, total, pages, as_json)
    return 0


def _as_selection(text: str) -> str:
    """Convert a job or test name that a run printed to a selection. Keep any other text as is."""
    if _PARAMETRIZED.fullmatch(text):  # its parameters may contain spaces and quotes
        return f"pytest:tests@suite://{shlex.quote(text)}"
    return _WORKER.sub("", text)


def _without_native(selections: tuple[str, ...], store: Home) -> tuple[str, ...]:
    """Return the selections of Python code. Raise FarmError if there are only native targets."""
    registry = discover()
    reasons = {
        text: f"{short_form(text)} is native code, and only Python code can be measured: run "
        f"{_NATIVE_TOOLS.get(parse(text).subject or '', 'a build for llvm-cov')} on the inputs in "
        f"{store.corpus(item.found.name, item.corpus)}"
        for text in selections
        for item in select([text], registry)
        if engine_of(item.check).prepare is not None
    }
    if len(reasons) == len(selections):
        raise FarmError(reasons[selections[0]])
    for reason in reasons.values():
        click.echo(f"left out: {reason}", err=True)
    return tuple(text for text in selections if text not in reasons)


def _jobs(selections: tuple[str, ...], store: Home) -> list[Job]:
    """Return the selected jobs. The environment of a pinned version also gets coverage.py."""
    registry = discover()
    jobs: list[Job] = []
    for text in selections:
        with_ = (TRACER,) if parse(text).version else ()
        made, missing = make_jobs([text], registry, store, with_, 1)
        for line in missing:
            click.echo(f"left out: {line}", err=True)
        jobs += made
    return jobs


def _folder(selection: str) -> str:
    name = "".join(char if char.isalnum() or char in "-_.=" else "-" for char in selection)
    return name[-MAX_FOLDER_NAME:]


def _show(files: list[Part], total: Part, pages: pathlib.Path, as_json: bool) -> None:
    if as_json:
        record = {
            "files": [dataclasses.asdict(part) for part in files],
            "total": dataclasses.asdict(total),
            "html": str(pages),
        }
        click.echo(json.dumps(record, indent=2))
        return
    rows = [(_short(part.name), part) for part in files] + [("total", total)]
    width = max(len(name) for name, _ in rows)
    click.echo(f"{'file':{width}}  {'lines':>17}  {'branches':>17}")
    for name, part in rows:
        lines = _share(part.lines, part.all_lines)
        click.echo(f"{name:{width}}  {lines}  {_share(part.branches, part.all_branches)}")
    click.echo(f"HTML report: {pages / 'index.html'}")


def _share(some: int, all_: int) -> str:
    percent = f"{100 * some / all_:.0f}%" if all_ else "-"
    return f"{some:>6,}/{all_:<6,}{percent:>4}"


def _short(name: str) -> str:
    """Return the path below `site-packages` or the working directory, or else its last parts."""
    for mark in ("site-packages/", "dist-packages/"):
        if mark in name:
            return name.rpartition(mark)[2]
    path = pathlib.Path(name)
    if path.is_relative_to(pathlib.Path.cwd()):
        return str(path.relative_to(pathlib.Path.cwd()))
    return "/".join(path.parts[-3:])
