"""The inputs of the action and the folders that it works in."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import re
import shlex
from collections.abc import Callable, Mapping
from typing import Any, Final

import click

from fuzzfarm.harness.commands.options.durations import MINUTES
from fuzzfarm.reports.nightly.limits import longest_minutes
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.spelling import ambiguity

MODES: Final = ("auto", "hunt", "gate", "plan", "merge", "publish")
DIFFS: Final = ("auto", "report", "crashes", "differences", "off")
PULL_REQUESTS: Final = frozenset({"pull_request", "pull_request_target", "merge_group"})
"""GitHub events for which mode `auto` runs the gate."""
INPUT: Final = "FUZZFARM_"
"""Prefix of the environment variables through which `action.yml` passes its inputs."""


@dataclasses.dataclass(frozen=True, slots=True)
class ActionInputs:
    """The parsed inputs of the action."""

    select: tuple[str, ...]
    """Selection arguments for `fuzz run`, `fuzz gate` or `fuzz matrix`.

    An empty tuple selects the whole project.
    """
    mode: str
    """One of `MODES`, but not `auto`."""
    minutes: float | None
    """Time budget of a fuzzing run, or None to pass no `--minutes` option."""
    corpus: str
    """`cache`, `artifact`, `none`, or a corpus remote that `fuzz corpus` accepts."""
    name: str
    """Name that identifies this job's cache entries and artifacts."""
    folder: pathlib.Path
    """Working folder of this run, outside the checkout."""
    python: str = ""
    """The version of Python for the project, or empty to let the project decide."""
    install: str = ""
    """A shell command that installs the project, or empty to detect how to install it."""
    requirements: tuple[str, ...] = ()
    """Requirements to install in addition to the project."""
    max_issues: int | None = None
    """The most issues to create in this run, or None for the default of `triage file`."""
    coverage: bool = False
    """Whether to measure line coverage after a fuzzing run."""
    safe_artifact: str = ""
    """The artifact's name without the characters that GitHub rejects, if `action.yml` gave it."""
    diff: str = "auto"
    """One of `DIFFS`."""
    diff_minutes: float = 1.0
    jobs: tuple[str, ...] = ()
    """The names of the jobs that mode `merge` expects, or none for those of `fuzz matrix`."""

    @property
    def has_consent(self) -> bool:
        """Whether `select` names a server's address, which allows changes to that server's data."""
        return any(re.search(r"://[^/?]*:[0-9]+", text) for text in self.select)

    @property
    def runs_jobs(self) -> bool:
        """Whether this mode fuzzes."""
        return self.mode in ("hunt", "gate")

    def arguments(self) -> dict[str, Any]:
        """Return the parameters in `select`, as far as they can be parsed."""
        from fuzzfarm.harness.commands import gate, run

        command = gate.command if self.mode == "gate" else run.command
        with command.make_context(None, list(self.select), resilient_parsing=True) as context:
            return context.params

    @property
    def artifact(self) -> str:
        """The name of the job's artifact."""
        return self.safe_artifact or f"fuzzfarm-{self.name}"

    @property
    def build_cache(self) -> pathlib.Path:
        """Folder with the results of cargo and go, which has a cache entry of its own."""
        return self.folder / "build-cache"

    @property
    def home(self) -> pathlib.Path:
        """The state directory."""
        return self.folder / "home"

    @property
    def kept(self) -> pathlib.Path:
        """Folder that is saved for the next run, in a cache entry or an artifact."""
        return self.folder / "kept"

    @property
    def missed(self) -> pathlib.Path:
        """Folder with an older saved state, which an earlier run could not restore."""
        return self.folder / "missed"

    @property
    def run_home(self) -> pathlib.Path:
        """The state directory that the run writes to. A gate has one of its own."""
        return self.home / "gate" if self.mode == "gate" else self.home

    @property
    def issues(self) -> pathlib.Path:
        """File with the issue of each crash. Mode `publish` caches only the folder around it."""
        return self.kept / "issues" / "numbers.json"

    @property
    def arrived(self) -> pathlib.Path:
        """Folder with the downloaded artifacts of this run's other jobs."""
        return self.folder / "arrived"

    @property
    def shown(self) -> pathlib.Path:
        """Folder with the reports that are uploaded."""
        return self.folder / "reports"


def read(environment: Mapping[str, str]) -> ActionInputs:
    """Parse the action's inputs from environment variables. Raise FarmError if one is invalid."""

    def given(name: str, default: str = "") -> str:
        return environment.get(f"{INPUT}{name}", "").strip() or default

    mode = given("MODE", "auto")
    if mode not in MODES:
        raise FarmError(f"unknown mode {mode!r}: use one of {', '.join(MODES)}")
    if mode == "auto":
        event = environment.get("GITHUB_EVENT_NAME", "")
        mode = "gate" if event in PULL_REQUESTS else "hunt"
    try:
        select = tuple(shlex.split(given("SELECT")))
    except ValueError as error:
        raise FarmError(
            f"cannot parse the select input {given('SELECT')!r} ({error}): quote it as in a shell"
        ) from None
    if "|" in given("NAME"):
        raise FarmError(f"invalid name input {given('NAME')!r}: choose a name without '|'")
    if given("COVERAGE", "false").lower() not in ("true", "false"):
        raise FarmError(f"invalid coverage input {given('COVERAGE')!r}: use true or false")
    if given("DIFF", "auto") not in DIFFS:
        raise FarmError(f"invalid diff input {given('DIFF')!r}: use one of {', '.join(DIFFS)}")
    temporary = environment.get("RUNNER_TEMP") or ".fuzz"
    return ActionInputs(
        select=select,
        mode=mode,
        minutes=_minutes(given("MINUTES")),
        corpus=given("CORPUS", "cache"),
        name=given("NAME", "all"),
        folder=pathlib.Path(temporary).absolute() / "fuzzfarm",
        python=given("PYTHON_VERSION"),
        install=given("INSTALL"),
        requirements=tuple(given("WITH").split()),
        max_issues=_max_issues(given("MAX_ISSUES")),
        coverage=given("COVERAGE").lower() == "true",
        safe_artifact=given("ARTIFACT"),
        diff=given("DIFF", "auto"),
        diff_minutes=_minutes(given("DIFF_MINUTES")) or 1.0,
        jobs=_jobs(given("JOBS")),
    )


def within_job_limit(
    inputs: ActionInputs,
    environment: Mapping[str, str],
    warn: Callable[[str], None],
    *,
    builds: bool = False,
) -> ActionInputs:
    """Shorten a budget with which GitHub would end the job before it has saved its results."""
    longest = longest_minutes(environment, builds=builds)
    if inputs.mode != "hunt" or inputs.minutes is None or inputs.minutes <= longest:
        return inputs
    warn(
        f"fuzzing for {longest:g} minutes instead of {inputs.minutes:g}, because GitHub ends a "
        "hosted job after 6 hours: use several jobs or a self-hosted runner"
    )
    return dataclasses.replace(inputs, minutes=longest)


def _jobs(text: str) -> tuple[str, ...]:
    try:
        if text.startswith("{"):
            return tuple(str(job["name"]) for job in json.loads(text)["include"])
        if text.startswith("["):
            return tuple(map(str, json.loads(text)))
        return tuple(shlex.split(text))
    except (ValueError, LookupError, TypeError):
        raise FarmError(
            f"invalid jobs input {text!r}: give the output `matrix` of mode plan, or names "
            "separated by spaces"
        ) from None


def _max_issues(text: str) -> int | None:
    if problem := ambiguity(text):
        raise FarmError(f"invalid max-issues input: {problem}")
    if text and not (text.isascii() and text.isdigit() and len(text) < 10):
        raise FarmError(f"invalid max-issues input {text!r}: give a whole number, such as 10")
    return int(text) if text else None


def _minutes(text: str) -> float | None:
    try:
        return MINUTES.convert(text, None, None) if text else None
    except click.UsageError as error:
        raise FarmError(f"invalid minutes input {text!r}: {error.message}") from None
