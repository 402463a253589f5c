"""`triage bisect`: finds the versions that introduced and fixed a crash."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import time
from typing import Any

import click

from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.commands.options.durations import SECONDS
from fuzzfarm.harness.commands.options.sandbox_option import consent, no_sandbox
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.revisions.attempts import VersionVerdict
from fuzzfarm.harness.support.help_pages import GroupedOptions
from fuzzfarm.harness.support.home import default_root, open_home
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.bisect.search_result import BisectionAnswer
from fuzzfarm.triage.bisect.search_space import Ground, VersionSource, of_crash
from fuzzfarm.triage.bisect.search_steps import BisectionState
from fuzzfarm.triage.text import safe


@dataclasses.dataclass(frozen=True, slots=True)
class _Options:
    """The options of the command."""

    git: pathlib.Path | None
    build: str | None
    good: str | None
    bad: str | None
    pre: bool
    seconds: float
    home: pathlib.Path | None
    as_json: bool


@click.command("bisect", cls=GroupedOptions, common="good bad git seconds json", groups={})
@click.argument("crash_id", metavar="CRASH-ID", shell_complete=completion.crashes)
@click.option(
    "--git",
    type=pathlib.Path,
    metavar="PATH",
    help="Search the commits of the git checkout at PATH instead of releases.",
)
@click.option(
    "--build",
    metavar="COMMAND",
    help="Build a native target or a server in each revision with this shell command, which "
    "runs in the project's root (default: its command in pyproject.toml, or cargo, or go).",
)
@click.option(
    "--good",
    metavar="VERSION",
    help="Try this version or revision early, as one known not to have the bug.",
)
@click.option(
    "--bad",
    metavar="VERSION",
    help="Start from this version or revision, which has the bug (default: the version in which "
    "the crash was found).",
)
@click.option("--pre", is_flag=True, help="Also try pre-releases.")
@click.option(
    "--seconds",
    type=SECONDS,
    default=900.0,
    show_default=True,
    help="Stop the search after this many seconds.",
)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
@consent
@no_sandbox
def command(crash_id: str, **options: Any) -> int:
    """Find the commit or the releases that introduced and fixed a crash.

    \b
    Examples:
      triage bisect crash-123              # find the commit or release
      triage bisect crash-123 --good v1.4  # start from a version that passes

    The search covers all released versions and installs each tried version in its own environment.
    With --git, it covers the first-parent history of a checkout, up to --bad or HEAD. Versions that
    cannot be installed are skipped.

    For code without releases, such as a native target, a server or a test suite, it covers the
    project's history. Each revision is built in a temporary clone, and skipped if that fails.

    Exits with code 1 if the time limit stops the search. Run the command again to continue it.
    """
    asked = _Options(**options)
    if not asked.seconds > 0:
        raise FarmError(f"--seconds {asked.seconds:g}: give a number above 0")
    store = open_home(asked.home or default_root())
    crash = crashes.load(store, crash_id)
    began_s = time.monotonic()
    given = (asked.good, asked.bad, asked.pre)
    ground = of_crash(store, crash, discover(), given, VersionSource(asked.git, asked.build))
    course = ground.search(began_s + asked.seconds, lambda text: click.echo(safe(text), err=True))
    answer = _answer(crash, ground, course, asked)
    now_s = time.time()
    if course.finished:
        fact = answer.fact(now_s)
        crashes.change(
            store,
            crash.id,
            lambda known: dataclasses.replace(
                known, bisections={**known.bisections, ground.over: fact}
            ),
        )
    _print_result(crash, ground, answer, asked, now_s)
    return 0 if course.finished else 1


def _answer(
    crash: Crash, ground: Ground, course: BisectionState, asked: _Options
) -> BisectionAnswer:
    """Return the result; raise FarmError if no version is bad, or if `--good` is bad."""
    if course.start is None:
        raise FarmError(_not_bad(crash, ground, course))
    good = ground.good
    if good is not None and good in course.named(VersionVerdict.BAD):
        raise FarmError(
            f"--good {asked.good}: {crash.id} fails in that version too: name another version, or "
            "omit --good"
        )
    return BisectionAnswer(course, ground.noun, ground.written)


def _not_bad(crash: Crash, ground: Ground, course: BisectionState) -> str:
    if not course.seen:
        return f"the time ran out before any of the {ground.noun} was tried: raise --seconds"
    if not course.finished:
        return (
            f"{crash.id} failed in none of the {len(course.seen)} {ground.noun} tried before the "
            "time limit: run the command again to continue, or name a failing version with --bad"
        )
    at, attempt = next(iter(course.seen.items()))
    name = ground.written(course.names[at])
    if ground.bad is None:
        return (
            f"{crash.id} fails in none of the {len(course.seen)} {ground.noun} that were tried, "
            f"going back from {name}: name a failing version with --bad"
        )
    if attempt.verdict is VersionVerdict.SKIP:
        return f"{name} cannot be tested: {attempt.note}; name another failing version with --bad"
    again = f" ({attempt.note})" if attempt.note else ""
    return (
        f"{crash.id} does not fail in {name} when it is replayed{again}: see `triage verify "
        f"{crash.id}`, or name a failing version with --bad"
    )


def _print_result(
    crash: Crash, ground: Ground, answer: BisectionAnswer, asked: _Options, now_s: float
) -> None:
    if asked.as_json:
        record = {"crash": crash.id, "over": ground.over, **answer.record(now_s)}
        click.echo(json.dumps(record, indent=1))
        return
    click.echo(f"{crash.id}: {safe(answer.line())}")
    for line in answer.lines():
        click.echo(f"  {safe(line)}")
    if not answer.course.finished:
        click.echo(
            f"  out of time after {asked.seconds:g} s: run the same command again to continue"
        )
