"""`fuzz bench suites`: fuzzfarm, repeated pytest and `hypothesis fuzz` on the same suites."""

from __future__ import annotations

import dataclasses
import fnmatch
import pathlib
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import click

from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.harness.support.home import Home, default_root, open_home
from fuzzfarm.reports.bench.choices import verdicts
from fuzzfarm.reports.bench.choices.race import Result
from fuzzfarm.reports.bench.suites import faults, measuring, table
from fuzzfarm.reports.bench.suites.cases import CASES, Suite
from fuzzfarm.reports.bench.suites.installing import PYTHON, prepare
from fuzzfarm.reports.bench.suites.measuring import Subject
from fuzzfarm.reports.bench.suites.results import Key, Results, Run, Tool
from fuzzfarm.reports.bench.suites.sets import catalog
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.escaping import for_terminal

SOONER = 5
"""Number of built-in bugs that fuzzfarm must find sooner than pytest."""
EARLY = 0.95
"""Minimum fraction of its time budget that a run of an unchanged suite must use."""
PATIENCE = 20
"""The longest wait for a run of another command, as a multiple of its CPU budget."""


class _Options(NamedTuple):
    seconds: float
    seeds: int
    only: str
    output: pathlib.Path | None
    home: pathlib.Path | None
    suites: tuple[str, ...]
    extras: tuple[str, ...]
    tools: tuple[str, ...]
    faults: int | None
    fault_seed: int
    again: bool
    prepare: bool
    sets: tuple[str, ...]
    programs: pathlib.Path | None

    @property
    def counts_finds(self) -> bool:
        """Whether suites or sets replace the built-in cases."""
        return bool(self.suites or self.sets)


@click.command("suites")
@click.option(
    "--seconds",
    type=SECONDS,
    default=60.0,
    show_default=True,
    help="Limit each run to this many CPU seconds, for all of its processes.",
)
@click.option(
    "--seeds",
    type=int,
    default=5,
    show_default=True,
    help="Run each tool with this many random seeds.",
)
@click.option(
    "--only", default="*", metavar="GLOB", help="Run only the cases or packages that match GLOB."
)
@click.option(
    "--output",
    type=pathlib.Path,
    help="Add the results to this JSON file, and skip the runs that it has (default: "
    "bench/suites-TIME.json in the state directory).",
)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Keep environments and results in this state directory (default: .fuzz).",
)
@click.option(
    "--suite",
    "suites",
    multiple=True,
    metavar="FILE=REQUIREMENT",
    help="Run the tests in FILE on this library, instead of the built-in cases. Can be repeated.",
)
@click.option(
    "--set",
    "sets",
    multiple=True,
    type=click.Choice(catalog.NAMES),
    help="Run this set instead of the built-in cases: tuning and report have 12 deep bugs each, "
    "and structures has three libraries for --faults. Can be repeated.",
)
@click.option(
    "--programs",
    type=pathlib.Path,
    metavar="DIR",
    help="Also measure the installation of fuzzfarm whose `fuzz` is in DIR, as the tool `other`.",
)
@click.option(
    "--with",
    "extras",
    multiple=True,
    metavar="REQUIREMENT",
    help="Also install REQUIREMENT for each --suite. Can be repeated.",
)
@click.option(
    "--tool",
    "tools",
    multiple=True,
    type=click.Choice([tool.value for tool in Tool]),
    default=[tool.value for tool in Tool],
    help="Run only this tool. Can be repeated.",
)
@click.option(
    "--faults",
    type=click.IntRange(min=1),
    metavar="N",
    help="Inject up to N one-line faults that survive one pytest run into each --suite's library. "
    "Those of --set structures survive five runs.",
)
@click.option("--fault-seed", default=1, show_default=True, help="Draw the faults with this seed.")
@click.option("--again", is_flag=True, help="Repeat the selected runs that --output already has.")
@click.option("--prepare", is_flag=True, help="Only install, choose faults and fill the caches.")
def command(**values: Any) -> int:
    """Compare `fuzz run` with repeated pytest and `hypothesis fuzz`, at equal CPU time.

    \b
    Examples:
      fuzz bench suites --seconds 5                    # find the built-in bugs
      fuzz bench suites --suite test_rows.py=rows==1.2 # count the tests that fail
      fuzz bench suites --set tuning --seeds 3         # count the deep bugs found

    Use --python to measure another Python. Commands with the same --output and --home share the
    work.

    Exit with code 3 if a tool could not run. With the built-in cases, exit with code 1 if fuzzfarm
    fails or ends early on an unchanged suite, or is faster than pytest on fewer than five bugs.
    """
    options = _Options(**values)
    _check(options)
    suites = _selected(options)
    home = open_home(options.home or default_root())
    name = time.strftime("suites-%Y%m%d-%H%M%S.json", time.gmtime())
    path = options.output or home.root / "bench" / name
    results = Results(path, home.root / "bench" / "locks")
    earlier = results.read()
    try:
        plan = _plan(list(_subjects(suites, options, home)), options)
        _measure(plan, options, results, earlier)
    except MissingError as error:
        raise FarmError(str(error)) from error
    if options.prepare:
        return 0
    saved = results.read()
    runs = {key: saved[key] for key in plan if key in saved}
    click.echo(f"results: {path}", err=True)
    if options.counts_finds:
        counted = "Faults found" if options.faults else "Tests made to fail"
        click.echo(f"{counted} on Python {PYTHON}, as means over the seeds:")
        for line in table.lines(runs, options.seconds, lists_finds=bool(options.sets)):
            click.echo(for_terminal(line))
    is_reached = options.counts_finds or _judge_cases(plan, runs, results, options.seconds)
    if any(run.error for key, run in runs.items() if key.tool in options.tools):
        return MissingError.exit_code
    return 0 if is_reached else 1


def _check(options: _Options) -> None:
    """Raise FarmError if the options do not fit together."""
    if options.seconds < 5 or options.seeds < 1:
        raise FarmError("--seconds must be at least 5 and --seeds at least 1")
    if (options.extras or (options.faults and not options.sets)) and not options.suites:
        raise FarmError("--faults and --with need a suite: add --suite FILE=REQUIREMENT")
    if options.faults and catalog.BUGS.keys() & options.sets:
        raise FarmError("the sets tuning and report have their own bugs: run them without --faults")
    if options.programs is None:
        if Tool.OTHER in options.tools and set(options.tools) != set(Tool):
            raise FarmError("--tool other needs an installation: add --programs DIR")
    elif not (options.programs / "fuzz").is_file():
        raise FarmError(
            f"--programs {options.programs}: it has no `fuzz`; name an installation's bin/"
        )


def _selected(options: _Options) -> dict[str, Suite]:
    """Return the suite of each selected built-in case or file, by the name of that."""
    suites = {case.name: case.suite for case in CASES}
    if options.counts_finds:
        suites = dict(_read_suite(text, options.extras) for text in options.suites)
    if len(suites) < len(options.suites):
        raise FarmError("two suites have the same file name and requirement: rename one file")
    suites |= {suite.package: suite for name in options.sets for suite in catalog.suites(name)}
    globs = options.only.split(",")
    chosen = {
        name: suite
        for name, suite in suites.items()
        if any(fnmatch.fnmatch(text, glob) for glob in globs for text in (name, suite.package))
    }
    if not chosen:
        raise FarmError(f"--only {options.only!r} matches no case: choose from {', '.join(suites)}")
    return chosen


def _read_suite(text: str, extras: tuple[str, ...]) -> tuple[str, Suite]:
    file, _, package = text.partition("=")
    if not package or package.startswith("="):
        raise FarmError(f"--suite {text!r} is incomplete: write FILE=REQUIREMENT")
    for requirement in (package, *extras):
        requirements.read(requirement)
    path = pathlib.Path(file)
    try:
        source = path.read_bytes()
    except OSError as error:
        raise FarmError(f"cannot read {file} ({error.strerror}): name a file of tests") from error
    # Under its own name, the file could hide the library.
    suite = Suite(package, "test_suite.py", source=source, extras=extras)
    return package if path.stem == suite.library else f"{path.name}={package}", suite


def _subjects(suites: Mapping[str, Suite], options: _Options, home: Home) -> Iterator[Subject]:
    if not options.counts_finds:
        for suite in dict.fromkeys(suites.values()):
            yield Subject(f"{suite.package}, unchanged", prepare(suite, home.envs))
        for case in CASES:
            if case.name in suites:
                installed = prepare(case.suite, home.envs, case.plant)
                yield Subject(case.name, installed, has_one_bug=True)
        return
    for name, suite in suites.items():
        unchanged = prepare(suite, home.envs)
        if options.faults is None:
            yield Subject(name, unchanged)
            continue
        found = faults.survivors(unchanged, options.faults, options.fault_seed, home.root / "bench")
        click.echo(
            f"{name}: {len(found.faults)} of {found.tried} faults survive "
            f"{faults.screening(suite)} of the {len(found.tests)} passing tests"
        )
        changed = prepare(suite, home.envs, faults=found.faults)
        changed = dataclasses.replace(changed, tests=found.tests)
        yield Subject(name, changed, faults=found.faults, unchanged=unchanged)


def _plan(subjects: Sequence[Subject], options: _Options) -> dict[Key, Subject]:
    """Return the runs of all tools. Only fuzzfarm runs an unchanged built-in suite, and once."""
    programs = options.programs and options.programs.resolve()
    subjects = [dataclasses.replace(subject, programs=programs) for subject in subjects]
    return {
        subject.key(tool, options.seconds, seed): subject
        for seed in range(1, options.seeds + 1)
        for subject in subjects
        for tool in Tool
        if programs or tool is not Tool.OTHER
        if options.counts_finds or subject.has_one_bug or (tool, seed) == (Tool.OURS, 1)
    }


def _measure(
    plan: Mapping[Key, Subject], options: _Options, results: Results, earlier: Mapping[Key, Run]
) -> None:
    """Make the missing runs that no other command is making, and then wait for the others."""
    outdated = {key: run for key, run in earlier.items() if run.error or options.again}
    waiting = [key for key in plan if key.tool in options.tools]
    warm = set()
    for wait_s in (0.0, PATIENCE * options.seconds):
        for key in waiting.copy():
            with results.claim(key, wait_s) as is_ours:
                if not is_ours:
                    continue
                waiting.remove(key)
                if results.read().get(key) != outdated.get(key):
                    continue
                if (key.subject, key.tool) not in warm:
                    measuring.warm_up(plan[key], Tool(key.tool))
                    warm.add((key.subject, key.tool))
                if options.prepare:
                    continue
                run = measuring.measure(plan[key], Tool(key.tool), key.seconds, key.seed)
                results.update({key: run})
            outcome = run.error or f"found {len(run.found)} in {run.cpu_s:.1f} CPU seconds"
            line = f"{key.subject}, seed {key.seed}: {key.tool} {outcome}"
            click.echo(for_terminal(line), err=True)
    if waiting:
        raise FarmError(f"another command has not finished {waiting[0].subject}: end it, and retry")


def _judge_cases(
    plan: Mapping[Key, Subject], runs: Mapping[Key, Run], results: Results, seconds: float
) -> bool:
    """Print and save the times of the built-in cases, and return whether the goal is met."""
    is_sound = True
    by_case: dict[str, verdicts.Row] = {}
    for key, run in runs.items():
        cases = run.cases.values()
        if plan[key].has_one_bug:
            empty = verdicts.Row(key.subject, plan[key].installed.suite.package, seconds, {})
            sides = by_case.setdefault(key.subject, empty).sides
            result = Result(min(run.found.values(), default=None), sum(cases), run.error)
            sides[key.tool] = (*sides.get(key.tool, ()), result)
            continue
        click.echo(
            f"{key.subject}: {len(cases)} tests, {sum(map(bool, cases))} of them ran, "
            f"{sum(cases):,} executions, {len(run.found)} failed; "
            f"{run.cpu_s:.1f} s of {seconds:g} s"
        )
        is_sound = is_sound and not run.found and run.cpu_s >= EARLY * seconds
    tools = [tool.value for tool in Tool if all(tool in row.sides for row in by_case.values())]
    if Tool.OURS not in tools:
        click.echo("there is nothing to compare yet: run --tool ours with the same --output")
        return is_sound
    rows = [
        dataclasses.replace(row, sides={tool: row.sides[tool] for tool in tools})
        for row in by_case.values()
    ]
    results.update({}, **verdicts.record(rows))
    width = max(map(len, by_case))
    click.echo(verdicts.head(tools, width))
    for line in (*(verdicts.line(row, width) for row in rows), *verdicts.summary(rows)):
        click.echo(for_terminal(line))
    if Tool.PYTEST not in tools:
        return is_sound
    sooner = [row for row in rows if row.median_s(Tool.OURS) < row.median_s(Tool.PYTEST)]
    click.echo(f"fuzzfarm has the lower median time on {len(sooner)} of {len(rows)} cases")
    return is_sound and len(sooner) >= min(len(rows), SOONER)
