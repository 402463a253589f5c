"""Files issues and uploads alerts. This is the only part of the action that writes to GitHub."""

from __future__ import annotations

import os
import pathlib
import shutil
import sys
from collections.abc import Collection, Mapping

from fuzzfarm.harness.crashes import store, withheld
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.reports.action import artifacts, github, issue_numbers, privacy
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.command import follow
from fuzzfarm.reports.journals import journals
from fuzzfarm.targets.discovery.registry import DESCRIPTIONS, Registry, discover
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.triage.crash_entry import entries
from fuzzfarm.triage.export import sarif


def publish(inputs: ActionInputs, environment: Mapping[str, str]) -> dict[str, str]:
    """Publish the crashes of this workflow run's jobs, and return the step's outputs.

    This is mode `publish`. It neither installs nor imports the project, and knows the project's
    targets only from the descriptions in the artifacts.
    """
    arrived = artifacts.arrived(inputs)
    if (own := inputs.folder / artifacts.FUZZED).is_file():  # an earlier step of this job
        arrived[own.read_text(encoding="utf-8")] = inputs.folder
    if not arrived:
        raise MissingError(
            "there is nothing to publish, because no job of this run uploaded an artifact: "
            "name the fuzzing jobs in this job's `needs`, and check their logs"
        )
    _use_descriptions(inputs.folder / "descriptions", arrived.values())
    privacy.screen_arrived(inputs, environment)
    home = open_home(inputs.home)
    kept = [str(one / "kept") for one in arrived.values() if artifacts.has_results(one / "kept")]
    code, _ = follow("triage", "import", *kept, "--home", str(home.root)) if kept else (0, "")
    withheld.write(home, (name for one in arrived.values() for name in privacy.seen(one / "kept")))
    runs = [] if code else _complete_runs(inputs.jobs, arrived, home)
    outputs = _file_issues(inputs, home, environment, runs)
    registry = discover()
    for name, folder in arrived.items():
        if artifacts.has_fuzzed(folder):
            ids = {crash.id for crash in artifacts.crashes(folder)}
            crashes = [one for one in _crashes(home) if not ids.isdisjoint({one.id, *one.aliases})]
            _upload_alerts(name, crashes, registry, environment)
    return outputs | ({"code": str(code)} if code else {})


def publish_own(inputs: ActionInputs, environment: Mapping[str, str]) -> dict[str, str]:
    """Publish the crashes of this job, for the input `issues`, and return the step's outputs."""
    home = open_home(inputs.home)
    withheld.write(home, privacy.seen(inputs.kept))
    # A job with another name than the default is one of several.
    runs = _complete_runs(["all"], {inputs.name: inputs.folder}, home)
    outputs = _file_issues(inputs, home, environment, runs)
    withheld.write(home, ())  # a later step may fuzz with this state directory
    _upload_alerts(inputs.name, _crashes(home), discover(), environment)
    return outputs


def _use_descriptions(folder: pathlib.Path, arrived: Collection[pathlib.Path]) -> None:
    """Keep this process and the commands that it starts from running anything in the checkout."""
    folder.mkdir(parents=True, exist_ok=True)
    for artifact in arrived:
        if (artifact / artifacts.DESCRIPTIONS).is_dir():
            shutil.copytree(artifact / artifacts.DESCRIPTIONS, folder, dirs_exist_ok=True)
    os.environ[DESCRIPTIONS] = str(folder)
    os.environ["VIRTUAL_ENV"] = sys.prefix  # commands would otherwise restart in the `.venv`


def _complete_runs(
    jobs: Collection[str], arrived: Mapping[str, pathlib.Path], home: Home
) -> list[str]:
    """Return the names of tonight's runs if all expected jobs have reported, or else none."""
    runs = {
        job: journals(Home(folder / artifacts.RUN_HOME)).keys() & journals(home).keys()
        for job, folder in arrived.items()
        if artifacts.has_fuzzed(folder)
    }
    if not jobs or not all(map(runs.get, jobs)):
        return []
    return sorted(name for names in runs.values() for name in names)


def _file_issues(
    inputs: ActionInputs, home: Home, environment: Mapping[str, str], complete_runs: list[str]
) -> dict[str, str]:
    """File issues for new crashes, close the issues of fixed bugs, and return step outputs."""
    if branch := _trial_branch(environment):
        github.warn(f"issues were left unchanged, because {branch} is not the default branch")
        return {"code": "0", "changed": "false"}
    if environment.get("GITHUB_EVENT_NAME") == "workflow_dispatch":
        complete_runs = []  # its inputs may have narrowed the selection
    issue_numbers.restore(inputs.issues, home)
    repository = environment.get("GITHUB_REPOSITORY", "")
    code, _ = follow(
        "triage",
        "file",
        "--all-new",
        "--repo",
        repository,
        "--yes",
        "--private-ok",  # it has an effect only if GitHub reports that the repository is private
        "--home",
        str(home.root),
        *(f"--all-jobs-in={run}" for run in complete_runs),
        *(() if inputs.max_issues is None else ("--limit", str(inputs.max_issues))),
    )
    changed = issue_numbers.save(inputs.issues, _crashes(home))
    return {"code": str(code), "changed": str(changed).lower()}


def _trial_branch(environment: Mapping[str, str]) -> str:
    """Return the other branch on which someone has started the workflow by hand, or "".

    A fix that is not merged yet must not close an issue.
    """
    if environment.get("GITHUB_EVENT_NAME") != "workflow_dispatch":
        return ""
    branch = environment.get("GITHUB_REF_NAME", "")
    return "" if branch == github.repository(environment)[1] else branch


def _crashes(home: Home) -> list[Crash]:
    return [crash for crash in store.crashes(home) if isinstance(crash, Crash)]


def _upload_alerts(
    job: str, crashes: list[Crash], registry: Registry, environment: Mapping[str, str]
) -> None:
    """Upload a job's open crashes to GitHub code scanning.

    An upload closes the alerts of its category that it lacks, so each job has its own category.
    A failure is only printed, because the issues report the same crashes.
    """
    shown, _ = sarif.alerts(entries(crashes, registry), named=False, states=())
    text = sarif.document(shown, pathlib.Path.cwd(), category=f"fuzzfarm/{job}")
    try:
        github.upload(environment, text.encode())
    except github.RequestError as error:
        sys.stderr.write(f"could not upload the crashes of {job} to code scanning: {error}\n")
