"""Mode `merge`: combine the artifacts of a job matrix and compare them with the expected jobs."""

from __future__ import annotations

import pathlib
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.output import junit
from fuzzfarm.harness.support.exit_status import SHRUNK
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.reports.action import artifacts, github, history, privacy, step, workflow_output
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.saved_corpus import restore_histories, save_histories
from fuzzfarm.reports.changes import comparing
from fuzzfarm.reports.command import follow
from fuzzfarm.reports.journals import journals, read
from fuzzfarm.reports.nightly import table
from fuzzfarm.reports.nightly.jobs import MINUTES, NightlyJob, plan, settings
from fuzzfarm.reports.nightly.results import JobResult, result, tonight
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError

_UNCHECKED: Final = (
    "These jobs are not those of `fuzz matrix`, so a job that did not report would go unnoticed. "
    "List their names in the input `jobs`.\n"
)
_UNEXPECTED: Final = (
    "Some jobs are not those of `fuzz matrix`. If you chose the jobs yourself, list their names in "
    "the input `jobs`.\n"
)


def merge(inputs: ActionInputs, environment: Mapping[str, str]) -> tuple[int, str]:
    """Merge the crashes and corpora of this run's jobs. Return the exit code and the summary.

    An expected job that uploaded no results counts as failed.
    """
    privacy.screen_arrived(inputs, environment)
    arrived = {
        name: folder
        for name, folder in artifacts.arrived(inputs).items()
        if artifacts.has_fuzzed(folder)
    }
    if inputs.name in arrived:
        raise FarmError(
            f"a fuzzing job is named {inputs.name!r} too, and its artifact would be replaced: "
            "give this job another `name`"
        )
    jobs, advice = _jobs(inputs, arrived)
    results = [_result(job, arrived.get(job.name)) for job in jobs]
    home = open_home(inputs.home)
    states = [folder / "kept" for folder in arrived.values()]
    code = _combine(inputs, home, states)
    step.write_reports(inputs, home, tonight(results))
    files = {name: folder / "reports" / "junit.xml" for name, folder in arrived.items()}
    junit.combine({job.name: files.get(job.name) for job in jobs}, inputs.shown / "junit.xml")
    # Each job has annotated its own collapses.
    changes = comparing.latest(home, tonight(results))
    ids = [crash for outcome in results for crash in outcome.crashes]
    page = [
        table.markdown(results, github.links(environment, artifacts.ARTIFACT), changes),
        advice,
        workflow_output.reproduction(home, ids),
    ]
    return table.exit_code(results) or code, "\n".join(filter(None, page))


def _jobs(
    inputs: ActionInputs, arrived: Mapping[str, pathlib.Path]
) -> tuple[list[NightlyJob], str]:
    """Return the jobs that were expected or have arrived, and advice if the two do not match."""
    planned: dict[str, NightlyJob] = {}
    try:
        planned = {job.name: job for job in plan(discover(), settings())}
    except FarmError:
        if not (inputs.jobs or arrived):
            raise
    expected, advice = inputs.jobs or tuple(planned), ""
    if not inputs.jobs and arrived.keys() - planned.keys():
        advice = _UNEXPECTED
        if planned.keys().isdisjoint(arrived):
            expected, advice = (), _UNCHECKED
    names = dict.fromkeys((*expected, *arrived))
    return [planned.get(name) or NightlyJob(name, (name,), MINUTES) for name in names], advice


def _combine(inputs: ActionInputs, home: Home, states: list[pathlib.Path]) -> int:
    """Save the union of the jobs' states as this job's, and return an exit code."""
    option = ("--home", str(home.root))
    codes = []
    if stored := [str(state) for state in states if artifacts.has_results(state)]:
        # This job replays nothing, but the gates that restore its state need the stored values.
        codes.append(follow("triage", "import", "--trusted", *stored, *option)[0])
    for state in states:
        privacy.add_records(state, inputs.kept)
        restore_histories(state, home)
        corpus = state / "corpus"
        if corpus.is_dir() and follow("fuzz", "corpus", "pull", str(corpus), *option)[0]:
            codes.append(SHRUNK)
    artifacts.copy_crashes(home, Home(inputs.kept))
    history.keep(inputs, home)
    save_histories(home, inputs.kept)
    codes.append(follow("fuzz", "corpus", "push", str(inputs.kept / "corpus"), *option)[0])
    return next(filter(None, codes), 0)


def _result(job: NightlyJob, arrived: pathlib.Path | None) -> JobResult:
    home = None if arrived is None else Home(arrived / artifacts.RUN_HOME)
    return result(job, read(home, None) if home and journals(home) else None)
