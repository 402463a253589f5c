"""`fuzz replay`: runs a stored crash or an input file again in a clean process."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from collections.abc import Sequence

import click

from fuzzfarm.harness import completion
from fuzzfarm.harness.commands import help_texts
from fuzzfarm.harness.commands.sandbox_option import no_sandbox
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.failures.masked import Scope, line_of, masked
from fuzzfarm.harness.home import Home, default_root, open_home
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import Outcome
from fuzzfarm.harness.jobs.replay_cases import LARGEST_BYTES, Case
from fuzzfarm.harness.subcommands import python_option
from fuzzfarm.targets.cluster import evidence
from fuzzfarm.targets.discovery.own_code import selection_of, short_form
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.pyharness.source import is_harness
from fuzzfarm.targets.support.errors import FarmError

TIMES = "Replay N times, each time in a new process."


@click.command("replay")
@click.argument("what", metavar="CRASH-ID|FILE", shell_complete=completion.crashes)
@click.argument("selection", required=False, shell_complete=completion.selections)
@click.option("--times", type=int, default=1, show_default=True, metavar="N", help=TIMES)
@click.option("--with", "with_", multiple=True, metavar="REQUIREMENT", help=help_texts.WITH)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_OBJECT)
@python_option
@no_sandbox
def command(
    what: str,
    selection: str | None,
    times: int,
    with_: tuple[str, ...],
    home: pathlib.Path | None,
    as_json: bool,
) -> int:
    """Replay a stored crash or an input file in a clean process.

    CRASH-ID names a stored crash, which runs on the subject and version that it was found on. FILE
    contains one input. SELECTION is TARGET[:CHECK][@SUBJECT[==VERSION]], a harness or a function.
    It is required for a FILE, and overrides the selection of a stored crash.

    If the input fails, prints the stack trace and exits with code 1. Otherwise exits with code 0.
    """
    if times < 1:
        raise FarmError(f"--times {times}: give a number of 1 or more")
    store = open_home(home or default_root())
    registry = discover()
    case = _case(store, what, selection, registry)
    if with_:
        case = dataclasses.replace(case, requirements=with_)
    job = replay_cases.job_of(case, registry, store)
    outcomes: list[Outcome] = []
    for _ in range(times):
        with replay_cases.replaying(store, job) as replays:
            outcomes.append(replays.run(case.data))
        if not as_json and (len(outcomes) == 1 or outcomes[-1].failure is None):
            _print_outcome(job, case, outcomes[-1])
    failed = sum(outcome.failure is not None for outcome in outcomes)
    if as_json:
        click.echo(json.dumps(_record(job, case, outcomes), indent=2))
    elif times > 1:
        click.echo(f"{failed} of {times} replays failed")
    return 1 if failed else 0


def _record(job: Job, case: Case, outcomes: Sequence[Outcome]) -> dict[str, object]:
    """Return the object that `--json` prints: the first failure and the number of failures."""
    failing = [outcome for outcome in outcomes if outcome.failure is not None]
    first = failing[0] if failing else Outcome()
    failure = first.failure and masked(first.failure, Scope(own=_own(job)))
    return {
        "job": job.name,
        "version": job.subject_version,
        "size_bytes": len(case.data),
        "failed": len(failing),
        "tries": len(outcomes),
        "title": title(failure, _own(job)) if failure else None,
        "kind": failure.kind if failure else None,
        "fingerprint": line_of(failure, _own(job)) if failure else None,
        "same": None if case.fingerprint is None else case.is_shown_by(first),
        "trace": failure.text if failure else None,
    }


def _case(store: Home, what: str, selection: str | None, registry: Registry) -> Case:
    if (
        what.endswith(".py")
        and selection
        and _is_input(selection)
        and is_harness(pathlib.Path(what))
    ):
        what, selection = selection, what  # the order of `python fuzz_x.py FILE`
    file = pathlib.Path(what)
    if file.is_file():
        if selection is None:
            raise FarmError(
                f"{what} is a file, so it needs a selection to run on, e.g. fuzz replay {what} "
                "resp:parse"
            )
        try:
            if (size := file.stat().st_size) > LARGEST_BYTES:
                raise FarmError(
                    f"{what} has {size:,} bytes, but the limit for an input is "
                    f"{LARGEST_BYTES >> 20} MiB: check the file name, or shorten the file with "
                    "head -c"
                )
            return Case(file.read_bytes(), selection_of(selection))
        except OSError as error:
            raise FarmError(
                f"{what}: {error.strerror}; name a crash ID or a readable file"
            ) from error
    return replay_cases.of_crash(crashes.load(store, what), registry, selection)


def _is_input(text: str) -> bool:
    return pathlib.Path(text).is_file() and not is_harness(pathlib.Path(text))


def _print_outcome(job: Job, case: Case, outcome: Outcome) -> None:
    name = f"{short_form(job.name)} with {len(case.data)} bytes"
    if case.found_on not in ("", job.subject_version):
        click.echo(
            f"found on version {case.found_on}, which is not on a package index; "
            f"replayed on the installed version {job.subject_version}"
        )
    if outcome.failure is None:
        click.echo(f"{name}: did not fail")
        return
    failure = masked(outcome.failure, Scope(own=_own(job)))
    click.echo(evidence.shortened(failure.text).rstrip())
    click.echo(f"{name}: {failure.kind}: {title(failure, _own(job))}")
    if case.fingerprint is not None:
        same = case.is_shown_by(outcome)
        click.echo(
            "this failure matches the stored crash"
            if same
            else "this failure DIFFERS from the stored crash"
        )


def _own(job: Job) -> tuple[str, ...]:
    return job.selected.subject.instrument
