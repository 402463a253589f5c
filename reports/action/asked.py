"""The inputs of the action and the folders that it works in."""

from __future__ import annotations

import dataclasses
import pathlib
import shlex
from collections.abc import Mapping
from typing import Final

import click

from fuzzfarm.harness.durations import MINUTES
from fuzzfarm.targets.support.errors import FarmError

MODES: Final = ("auto", "hunt", "gate", "merge", "publish")
PULL_REQUESTS: Final = frozenset({"pull_request", "pull_request_target", "merge_group"})
"""GitHub events for which mode `auto` runs the gate."""
INPUT: Final = "FUZZFARM_"
"""Prefix of the environment variables through which `action.yml` passes its inputs."""


@dataclasses.dataclass(frozen=True, slots=True)
class Asked:
    """The parsed inputs of the action."""

    select: tuple[str, ...]
    """Selection arguments for `fuzz run` or `fuzz gate`.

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

    @property
    def home(self) -> pathlib.Path:
        """The state directory."""
        return self.folder / "home"

    @property
    def kept(self) -> pathlib.Path:
        """Folder that is saved for the next run, in a cache entry or an artifact."""
        return self.folder / "kept"

    @property
    def arrived(self) -> pathlib.Path:
        """Folder with the downloaded artifacts of this run's other jobs, one subfolder each."""
        return self.folder / "arrived"

    @property
    def shown(self) -> pathlib.Path:
        """Folder with the reports that are uploaded."""
        return self.folder / "reports"


def read(environment: Mapping[str, str]) -> Asked:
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
    temporary = environment.get("RUNNER_TEMP") or ".fuzz"
    return Asked(
        select=select,
        mode=mode,
        minutes=_minutes(given("MINUTES")),
        corpus=given("CORPUS", "cache"),
        name=given("NAME", "all"),
        folder=pathlib.Path(temporary).absolute() / "fuzzfarm",
    )


def _minutes(text: str) -> float | None:
    try:
        return MINUTES.convert(text, None, None) if text else None
    except click.UsageError as error:
        raise FarmError(f"invalid minutes input {text!r}: {error.message}") from None
