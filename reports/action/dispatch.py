"""Runs one step of `action.yml`, in the farm's interpreter or in the project's."""

from __future__ import annotations

import contextlib
import os
import pathlib
import subprocess
import sys
from typing import Final, NoReturn

import click

from fuzzfarm.harness.jobs import confinement
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.planning.project_python import checkout, entry, switch
from fuzzfarm.harness.planning.project_python.interpreter import probe
from fuzzfarm.harness.revisions import kept_builds
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.action import (
    artifacts,
    differences,
    extras,
    github,
    lookup,
    native,
    step,
    workflow_output,
)
from fuzzfarm.reports.action.action_inputs import (
    PULL_REQUESTS,
    ActionInputs,
    read,
    within_job_limit,
)
from fuzzfarm.reports.action.merge import merge
from fuzzfarm.reports.action.privacy import Privacy
from fuzzfarm.reports.action.project import environment
from fuzzfarm.reports.action.publish import publish, publish_own
from fuzzfarm.reports.action.saved_corpus import restore_histories
from fuzzfarm.reports.nightly import commands
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes.running import run
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.triage.markup import fence

SWITCHED: Final = "--in-project"
"""The argument that marks a step which has been restarted in the project's interpreter."""
_EXTRAS: Final = "extras.txt"
_SELECTING_S: Final = deadlines.scaled(300.0)


def main(arguments: list[str]) -> int:
    """Run one step of the action and return 0.

    The real exit code goes into the step's `code` output, so that later steps can save the results
    before the last step fails the job.
    """
    try:
        masking.begin()
        caches = checkout.CACHES if SWITCHED in arguments else ()
        with checkout.removing_new(pathlib.Path.cwd(), caches):
            _run(read(os.environ), arguments)
    except FarmError as error:
        workflow_output.error(str(error))
        _set_outputs({"code": str(error.exit_code)})
    return 0


def _run(inputs: ActionInputs, arguments: list[str]) -> None:
    if arguments == ["lookup"]:
        _set_outputs(lookup.outputs(inputs, os.environ))
    elif arguments == ["comment"]:
        differences.comment(inputs, os.environ)
    elif arguments == ["issues"]:
        _continue_in(environment.prepared(inputs), arguments)
    elif arguments == ["issues", SWITCHED]:
        _set_outputs(publish_own(inputs, os.environ))
    elif arguments == ["extras", SWITCHED]:
        (inputs.folder / _EXTRAS).write_text(" ".join(extras.needed(inputs)), encoding="utf-8")
    elif inputs.mode == "publish":
        _set_outputs(publish(inputs, os.environ))
    elif SWITCHED not in arguments:
        artifacts.write_name(inputs)
        selected = native.contents(inputs)
        project = environment.prepare(inputs, os.environ, selected)
        os.environ.update(native.use_cache(inputs, selected, os.environ))
        _install_extras(inputs, project)
        _continue_in(project, arguments)
    elif inputs.mode == "plan":
        jobs, page = plan_matrix(inputs)
        _set_outputs({"code": "0", "matrix": jobs})
        workflow_output.write(os.environ, "GITHUB_STEP_SUMMARY", page)
    elif inputs.mode == "merge":
        code, page = merge(inputs, os.environ)
        _set_outputs({"code": str(code), "upload": "true"})
        workflow_output.write(os.environ, "GITHUB_STEP_SUMMARY", page)
    else:
        builds = native.contents(inputs).builds
        _fuzz(within_job_limit(inputs, os.environ, github.warn, builds=builds))


def _fuzz(inputs: ActionInputs) -> None:
    sys.stderr.write(f"the project runs with {entry.description()}\n")
    with confinement.relaxed(has_consent=inputs.has_consent):  # replays need the run's access
        outcome = step.work(inputs, os.environ)
    _set_outputs(workflow_output.outputs(inputs, outcome))
    workflow_output.write(os.environ, "GITHUB_STEP_SUMMARY", workflow_output.page(inputs, outcome))
    if any((inputs.home / kept_builds.FOLDER).glob("*")):
        _set_outputs({"has-bases": "true"})
    if inputs.mode == "hunt":
        artifacts.describe_targets(inputs)
    elif os.environ.get("GITHUB_EVENT_NAME") in PULL_REQUESTS and not signals.received():
        found = differences.compare(inputs, is_public=Privacy(inputs, os.environ).is_public)
        workflow_output.write(
            os.environ, "GITHUB_STEP_SUMMARY", f"\n{found.page}" * bool(found.page)
        )
        outputs = {"differences": str(found.has_any).lower()} if found.page else {}
        _set_outputs(outputs | {"code": str(outcome.code or found.code)})


def _install_extras(inputs: ActionInputs, project: environment.ProjectInterpreter) -> None:
    """Ask the project's interpreter, which alone can import its targets, what the jobs lack."""
    answer = inputs.folder / _EXTRAS
    answer.write_text("", encoding="utf-8")
    words, variables = _command_in(project, ["extras"])
    with contextlib.suppress(subprocess.TimeoutExpired):  # the run reports what cannot be loaded
        run(words, _SELECTING_S, environment=variables)
    if names := answer.read_text(encoding="utf-8").split():
        extras.install(names, os.environ)


def _continue_in(project: environment.ProjectInterpreter, arguments: list[str]) -> NoReturn:
    """Restart this step in the project's interpreter, which the commands that it starts inherit."""
    words, variables = _command_in(project, arguments)
    sys.stderr.flush()
    os.execve(project.python, words, variables)


def _command_in(
    project: environment.ProjectInterpreter, arguments: list[str]
) -> tuple[list[str], dict[str, str]]:
    """Return the command and the environment variables for a step in the project's interpreter."""
    variables = switch.variables_for(probe(project.python))
    farm, *others = variables["PYTHONPATH"].split(os.pathsep)
    variables["PYTHONPATH"] = os.pathsep.join([farm, *project.sources, *others])
    variables["PATH"] = os.pathsep.join([os.environ.get("PATH", os.defpath), *project.tools])
    return [project.python, "-P", "-m", "fuzzfarm.reports.action", *arguments, SWITCHED], variables


def _set_outputs(outputs: dict[str, str]) -> None:
    workflow_output.write(os.environ, "GITHUB_OUTPUT", workflow_output.assignments(outputs))


def plan_matrix(inputs: ActionInputs) -> tuple[str, str]:
    """Return the matrix as JSON, and the Markdown summary. Raise FarmError if there is no job."""
    try:
        given = commands.matrix.make_context("fuzz matrix", list(inputs.select)).params
    except click.UsageError as error:
        raise FarmError(
            f"invalid select input ({error.format_message()}): in mode plan, give the arguments "
            "of `fuzz matrix`"
        ) from None
    home = open_home(given["home"] or inputs.home)
    restore_histories(inputs.kept, home)
    jobs = commands.matrix_jobs(
        given["selections"], given["scale"], given["total_minutes"], home.root
    )
    listing = commands.listing(jobs)
    click.echo(listing, err=True)
    page = f"### fuzzfarm, plan: {counted(len(jobs), 'job')}\n\n{fence(listing)}\n"
    return commands.matrix_json(jobs), page
