"""`fuzz coverage`: reports what the corpus covers, and where the search is stuck."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import shlex
import time
from collections.abc import Iterator, Sequence
from typing import Any

import click

from fuzzfarm.harness import completion, line_coverage
from fuzzfarm.harness.blockers import listing, results
from fuzzfarm.harness.blockers.analysis import analyze
from fuzzfarm.harness.blockers.results import Measurement
from fuzzfarm.harness.blockers.source import short_path
from fuzzfarm.harness.commands import help_texts
from fuzzfarm.harness.commands.sandbox_option import consent, no_sandbox
from fuzzfarm.harness.crashes import regressions
from fuzzfarm.harness.crashes import store as crash_store
from fuzzfarm.harness.engines import hit_counts
from fuzzfarm.harness.engines.hit_counts import FileHits
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.home import Home, default_root, open_home
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.line_coverage import Part, Report
from fuzzfarm.harness.native_coverage import measuring
from fuzzfarm.harness.native_coverage import pages as native_pages
from fuzzfarm.harness.planning.planning import selected
from fuzzfarm.harness.subcommands import python_option
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import front_ends

HTML = "Write the HTML report to DIR (default: under coverage/ in the state directory)."
LCOV = "Also write the coverage to FILE in the LCOV format."
TOP = "List N blockers and N functions that were never called. Use 0 for all."
TRACER = "coverage>=7.4"
_WORKER = re.compile(r"#\d+$")
"""The suffix of a job's name that numbers its worker."""
_PARAMETRIZED = re.compile(r"[^\s@']+\.py::[\w:]+\[.*\]")
MAX_FOLDER_NAME = 120
"""The maximum length of the name of an HTML report's folder."""


@click.command("coverage")
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--pytest", "suites", multiple=True, metavar="PATH", help=help_texts.PYTEST)
@click.option("--html", type=pathlib.Path, metavar="DIR", help=HTML)
@click.option("--lcov", type=pathlib.Path, metavar="FILE", help=LCOV)
@click.option("--top", type=click.IntRange(0), default=10, show_default=True, metavar="N", help=TOP)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
@python_option
@consent
@no_sandbox
def command(
    selections: tuple[str, ...], suites: tuple[str, ...], home: pathlib.Path | None, **output: Any
) -> int:
    """Report the coverage of the corpus, and where the search is stuck.

    \b
    Examples:
      fuzz coverage mylib               # show what the corpus does not reach
      fuzz coverage mylib --html pages  # also write annotated source code

    Each SELECTION is TARGET[:CHECK][@SUBJECT[==VERSION]], a path or a function, as for `fuzz run`.
    The seeds, stored inputs and crashes of the selected checks run once under coverage.py, or
    under the coverage tools of C, C++, Rust or Go. Use `fuzz run` first, or only the seeds are
    measured.

    The report lists the coverage of each file, the functions that were never called, and for
    Python the conditions that were reached but never passed. The page of `reports build` shows
    both lists.

    Hypothesis tests also run their explicit examples. The test code itself is not measured.
    """
    selections = tuple(dict.fromkeys(selected(tuple(map(_as_selection, selections)), suites)))
    store = open_home(home or default_root())
    selections = _coverable(selections)
    jobs = _jobs(selections, store)
    name = short_form(selections[0]) if len(selections) == 1 else "selections"
    pages = (output["html"] or store.coverage / _folder(name)).absolute()
    lcov = output["lcov"] and output["lcov"].absolute()
    _require_writable(pages, lcov)
    report, result = _measure(selections, jobs, store, pages, lcov)
    try:
        results.save(store, result)
    except OSError as error:
        click.echo(f"the result was not stored in {store.coverage}: {error.strerror}", err=True)
    if output["as_json"]:
        click.echo(json.dumps(_record(report, result, pages, lcov), indent=2))
        return 0
    for line in (*_table(report), *listing.lines(result, output["top"] or None)):
        click.echo(line)
    click.echo(f"\nHTML report: {pages / 'index.html'}")
    if lcov is not None:
        click.echo(f"LCOV file: {lcov}")
    return 0


def _require_writable(pages: pathlib.Path, lcov: pathlib.Path | None) -> None:
    """Raise FarmError if a report cannot be written, before the inputs have taken their time."""
    for option, path in (("--lcov", lcov), ("--html", pages / "index.html")):
        if path is None:
            continue
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            existed = path.exists()
            path.open("ab").close()
            if not existed:
                path.unlink()
        except OSError as error:
            raise FarmError(
                f"{path} cannot be written: {error.strerror}; choose another path with {option}"
            ) from error


@dataclasses.dataclass(slots=True)
class _Collected:
    """The results of the jobs that have been measured so far."""

    traces: list[pathlib.Path] = dataclasses.field(default_factory=list)
    """The folders with the data of coverage.py."""
    native: list[FileHits] = dataclasses.field(default_factory=list)
    notes: list[str] = dataclasses.field(default_factory=list)
    crash_ids: set[str] = dataclasses.field(default_factory=set)
    inputs: int = 0
    lost: int = 0


def _collect(jobs: list[Job], store: Home, scratch: pathlib.Path) -> _Collected:
    """Run the inputs of all jobs, each with its engine's tool or else with coverage.py."""
    stored = [it for it in crash_store.crashes(store) if isinstance(it, crash_store.Crash)]
    found = _Collected()
    for number, job in enumerate(jobs):
        paths, crashes = line_coverage.inputs_of(job, store), line_coverage.crashes_of(job, stored)
        if job.usual_engine.cover is None:
            found.traces.append(folder := scratch / str(number))
            done, died = line_coverage.trace(job, paths, folder, always_loads=True)
            failing, more_died = line_coverage.trace_crashes(job, store, crashes, folder)
            inputs, notes = done + failing, tuple[str, ...]()
            found.lost += died + more_died
        else:
            kept = (data for _, data in regressions.of(job.selected))
            data = (*measuring.contents(paths), *kept, *(it.data for it in crashes))
            hits = measuring.measure(job, data, store.root, scratch)
            inputs, failing, notes = hits.inputs, hits.failing, hits.notes
            found.native += hits.files
        # A failing input of this job may belong to a crash whose example another job found.
        subject = job.selected.found.name, job.package
        related = (it for it in stored if (it.target, it.package) == subject)
        found.crash_ids.update(crash.id for crash in (*crashes, *related))
        found.inputs += inputs
        name, of_crashes = short_form(job.name), f", {failing:,} of them failing" if failing else ""
        click.echo(f"{name}: {inputs:,} input{'s' * (inputs != 1)}{of_crashes}", err=True)
        for note in notes:
            found.notes.append(f"{name}: {note}")
            click.echo(found.notes[-1], err=True)
    return found


def _report(
    found: _Collected, scratch: pathlib.Path, pages: pathlib.Path, lcov: pathlib.Path | None
) -> Report:
    """Write the HTML view and the LCOV file. Python code alone gets the pages of coverage.py."""
    if not found.native:
        return line_coverage.report(found.traces, pages, lcov)
    traced = scratch / "python.lcov"
    python = line_coverage.report(found.traces, None, traced)
    text = traced.read_text(encoding="utf-8") if python.files else ""
    files = hit_counts.merged([*hit_counts.from_lcov(text), *found.native])
    native_pages.write(files, found.notes, pages)
    if lcov is not None:
        lcov.write_bytes(os.fsencode(hit_counts.to_lcov(files)))
    parts = tuple(_part(it.path, [it]) for it in files)
    return Report(parts, _part("total", files), python.details)


def _part(name: str, files: Sequence[FileHits]) -> Part:
    lines = [count > 0 for it in files for count in it.lines.values()]
    branches = [count > 0 for it in files for count in it.branches.values()]
    return Part(name, sum(lines), len(lines), sum(branches), len(branches))


def _measure(
    selections: tuple[str, ...],
    jobs: list[Job],
    store: Home,
    pages: pathlib.Path,
    lcov: pathlib.Path | None,
) -> tuple[Report, Measurement]:
    """Run the inputs of all jobs, write the reports, and find the blockers."""
    with temporary_folder("fuzzfarm-coverage-") as scratch:
        found = _collect(jobs, store, scratch)
        report = _report(found, scratch, pages, lcov)
    if not found.inputs:
        click.echo("no stored inputs were run: `fuzz run` collects them", err=True)
    if found.lost:
        click.echo(
            f"{found.lost} batches of inputs crashed or timed out, so their coverage is missing "
            "and their paths may be listed as blocked",
            err=True,
        )
    if not report.files:
        raise FarmError(
            f"{found.inputs} inputs covered no line of {', '.join(selections)}: the code under "
            "test must run in the process of the check"
        )
    packages = [name for job in jobs for name in job.selected.subject.instrument]
    blockers, uncalled = analyze(report.details, packages, set(_harnesses(jobs)))
    if found.native:
        uncalled += measuring.uncalled(hit_counts.merged(found.native))
        uncalled.sort(key=lambda it: -it.reachable)
    return report, Measurement(
        selections=tuple(published(short_form(text)) for text in selections),
        time_s=int(time.time()),
        inputs=found.inputs,
        lines=report.total.lines,
        all_lines=report.total.all_lines,
        crashes=tuple(sorted(found.crash_ids)),
        blockers=tuple(blockers),
        all_blockers=len(blockers),
        uncalled=tuple(uncalled),
        all_uncalled=len(uncalled),
        has_python=bool(report.details),
        notes=tuple(map(published, found.notes)),
    )


def _harnesses(jobs: list[Job]) -> Iterator[str]:
    """Yield the paths of the harness files, whose functions are not part of the subject's API."""
    for job in jobs:
        if described := job.selected.subject.described:
            files = front_ends.named(job.selected.found.name).harness_files(described)
            yield from (str(file.resolve()) for file in files)


def _as_selection(text: str) -> str:
    """Convert a job or test name that a run printed to a selection. Keep any other text as is."""
    if _PARAMETRIZED.fullmatch(text):  # its parameters may contain spaces and quotes
        return f"pytest:tests@suite://{shlex.quote(text)}"
    return _WORKER.sub("", text)


def _coverable(selections: tuple[str, ...]) -> tuple[str, ...]:
    """Return the selections that can be measured. Raise FarmError if there are none."""
    registry = discover()
    kept, reasons = list[str](), list[str]()
    for text in selections:
        why = {it.name: engine_of(it.check).not_coverable(it) for it in select([text], registry)}
        if not any(why.values()):
            kept.append(text)
        elif all(why.values()):
            reasons.append(f"{short_form(text)} cannot be measured: {next(iter(why.values()))}")
        else:
            kept += (name for name in why if not why[name])
            reasons += (f"{short_form(it)} cannot be measured: {why[it]}" for it in why if why[it])
    if reasons and not kept:
        raise FarmError(reasons[0])
    for reason in reasons:
        click.echo(f"left out: {reason}", err=True)
    return tuple(kept)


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
    return name[-MAX_FOLDER_NAME:].lstrip(".-") or "selections"


def _record(
    report: Report, result: Measurement, pages: pathlib.Path, lcov: pathlib.Path | None
) -> dict[str, object]:
    return {
        "files": [dataclasses.asdict(part) for part in report.files],
        "total": dataclasses.asdict(report.total),
        "html": str(pages),
        "lcov": lcov and str(lcov),
        "inputs": result.inputs,
        "blockers": [dataclasses.asdict(it) for it in result.blockers],
        "uncalled": [dataclasses.asdict(it) for it in result.uncalled],
        "notes": list(result.notes),
    }


def _table(report: Report) -> Iterator[str]:
    rows: list[tuple[str, Part]] = [(short_path(part.name), part) for part in report.files]
    rows.append(("total", report.total))
    width = max(len(name) for name, _ in rows)
    yield f"{'file':{width}}  {'lines':>17}  {'branches':>17}"
    for name, part in rows:
        lines = _share(part.lines, part.all_lines)
        yield f"{name:{width}}  {lines}  {_share(part.branches, part.all_branches)}"


def _share(some: int, all_: int) -> str:
    percent = f"{100 * some / all_:.0f}%" if all_ else "-"
    return f"{some:>6,}/{all_:<6,}{percent:>4}"
