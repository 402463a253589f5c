"""`fuzz coverage`: reports what the corpus covers, and where the search is stuck."""

from __future__ import annotations

import dataclasses
import functools
import json
import math
import pathlib
import re
import shlex
from collections.abc import Iterator
from typing import Any

import click

from fuzzfarm.harness.commands.options import (
    completion,
    help_texts,
    libfuzzer_flags,
    selection_options,
)
from fuzzfarm.harness.commands.options.durations import MINUTES, SECONDS
from fuzzfarm.harness.commands.options.sandbox_option import consent, no_sandbox
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.jobs.plan import Job, make_jobs
from fuzzfarm.harness.measurement.blockers import listing, results
from fuzzfarm.harness.measurement.blockers.results import Measurement
from fuzzfarm.harness.measurement.blockers.source import short_path
from fuzzfarm.harness.measurement.gaps import measurement
from fuzzfarm.harness.measurement.line_coverage import CoverageCounts, CoverageReport
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.planning.planning import selected
from fuzzfarm.harness.support.home import Home, default_root, open_home
from fuzzfarm.harness.support.subcommands import python_option
from fuzzfarm.targets.discovery.own_code import PARAMETRIZED_TEST, short_form, suite_of
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError

HTML = "Write the HTML report to DIR (default: under coverage/ in the state directory)."
LCOV = "Also write the coverage to FILE in the LCOV format."
TOP = "Show N entries of each list. Use 0 for all."
NO_COMPARISON = "Do not run the ordinary tests to compare Hypothesis tests with them."
BUDGET = "Stop running inputs after this many minutes, and report those that ran (default: 2)."
DEFAULT_S = 120.0
TRACER = "coverage>=7.4"
_WORKER = re.compile(r"#\d+$")
"""The suffix of a job's name that numbers its worker."""
MAX_FOLDER_NAME = 120
"""The maximum length of the name of an HTML report's folder."""


@click.command(
    "coverage", cls=libfuzzer_flags.WithHarnessFlags, common="html lcov top minutes json"
)
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--pytest", "suites", multiple=True, metavar="PATH", help=help_texts.PYTEST)
@selection_options.declared
@click.option("--minutes", type=MINUTES, help=BUDGET)
@click.option("--seconds", type=SECONDS, help="Stop after this many seconds instead.")
@click.option("--html", type=pathlib.Path, metavar="DIR", help=HTML)
@click.option("--lcov", type=pathlib.Path, metavar="FILE", help=LCOV)
@click.option("--top", type=click.IntRange(0), default=10, show_default=True, metavar="N", help=TOP)
@click.option("--no-comparison", is_flag=True, help=NO_COMPARISON)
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
    the lists.

    Hypothesis tests also run their explicit examples and some new test cases, and only their
    library is measured. Their report adds weak tests, unused modules and parameters, untriggered
    rejections, and the branches that only the ordinary tests or a package run take.
    """
    budget_s = _budget_s(output["minutes"], output["seconds"])
    options = selection_options.given(output)
    named = tuple(map(_as_selection, selections))
    selections = tuple(dict.fromkeys(selected(named, suites, options)))
    selection_options.require_use(options, selections)
    store = open_home(home or default_root())
    selections = _coverable(selections)
    jobs = _jobs(selections, store)
    name = short_form(selections[0]) if len(selections) == 1 else "selections"
    pages = (output["html"] or store.coverage / _folder(name)).absolute()
    lcov = output["lcov"] and output["lcov"].absolute()
    _require_writable(pages, lcov)
    warn = functools.partial(click.echo, err=True)
    wanted = measurement.WantedResults(
        pages, lcov, comparison=not output["no_comparison"], budget_s=budget_s
    )
    report, result = measurement.measure(selections, jobs, store, warn, wanted)
    try:
        results.save(store, result)
    except OSError as error:
        click.echo(f"the result was not stored in {store.coverage}: {error.strerror}", err=True)
    if output["as_json"]:
        click.echo(json.dumps(_record(report, result, pages, lcov), indent=2))
        return 0
    for line in _lines(report, result, output["top"] or None):
        click.echo(line)
    if result.unmeasured:
        click.echo(f"\n{measurement.shortfall(result.unmeasured)}")
    click.echo(f"\nHTML report: {pages / 'index.html'}")
    if lcov is not None:
        click.echo(f"LCOV file: {lcov}")
    return 0


def _budget_s(minutes: float | None, seconds: float | None) -> float:
    """Return the time for the inputs. Raise FarmError if the options give no usable one."""
    if minutes is not None and seconds is not None:
        raise FarmError("give either --minutes or --seconds, not both")
    budget_s = seconds if minutes is None else 60 * minutes
    if budget_s is not None and not 0 < budget_s < math.inf:
        raise FarmError("the time budget must be a duration above 0, e.g. --minutes 5")
    return budget_s or DEFAULT_S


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


def _as_selection(text: str) -> str:
    """Convert a job or test name that a run printed to a selection. Keep any other text as is."""
    if PARAMETRIZED_TEST.fullmatch(text):
        return suite_of(shlex.quote(text))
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
    report: CoverageReport, result: Measurement, pages: pathlib.Path, lcov: pathlib.Path | None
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
        "unmeasured": list(result.unmeasured),
        "suite": result.suite and dataclasses.asdict(result.suite),
    }


def _lines(report: CoverageReport, result: Measurement, most: int | None) -> Iterator[str]:
    """Yield the text. For a suite the gaps come first, and then the files that have the most."""
    suite, total = result.suite, report.total
    if suite is None:
        yield from _table(report)
        yield from listing.lines(result, most)
        return
    yield (
        f"{', '.join(suite.packages)}: {total.all_branches - total.branches:,} of "
        f"{total.all_branches:,} branches were never reached by "
        f"{counted(len(suite.tests), 'test')} "
        f"({result.inputs:,} stored and {suite.generated:,} generated test cases)"
    )
    if suite.ordinary_branches:
        yield (
            f"They take {suite.shared_branches:,} of the {suite.ordinary_branches:,} branches that "
            f"the ordinary tests take ({100 * suite.shared_branches // suite.ordinary_branches}%)."
        )
    yield from listing.lines(result, most)
    yield ""
    files = sorted(report.files, key=lambda part: part.lines - part.all_lines)
    yield from _table(dataclasses.replace(report, files=tuple(files[:most])))
    if most is not None and len(files) > most:
        yield f"The total includes {counted(len(files) - most, 'more file')}; --top 0 lists all."


def _table(report: CoverageReport) -> Iterator[str]:
    rows: list[tuple[str, CoverageCounts]] = [
        (short_path(part.name), part) for part in report.files
    ]
    rows.append(("total", report.total))
    width = max(len(name) for name, _ in rows)
    yield f"{'file':{width}}  {'lines':>17}  {'branches':>17}"
    for name, part in rows:
        lines = _share(part.lines, part.all_lines)
        yield f"{name:{width}}  {lines}  {_share(part.branches, part.all_branches)}"


def _share(some: int, all_: int) -> str:
    percent = f"{100 * some / all_:.0f}%" if all_ else "-"
    return f"{some:>6,}/{all_:<6,}{percent:>4}"
