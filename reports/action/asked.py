"""Wishes of a workflow: inputs of the action, and where it runs."""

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
"""Events for whose changes the gate is."""
INPUT: Final = "FUZZFARM_"
"""Beginning of the variables by which `action.yml` hands on its inputs."""


@dataclasses.dataclass(frozen=True, slots=True)
class Asked:
    """The inputs, read."""

    select: tuple[str, ...]
    """Words of the selection; empty: all that the project offers."""
    mode: str
    """One of `MODES`, but not `auto`."""
    minutes: float | None
    """Budget of a hunt; None: it ends by itself."""
    corpus: str
    """`cache`, `artifact`, `none`, or the place that `fuzz corpus` takes."""
    name: str
    """Name that corpus and artifacts have."""
    folder: pathlib.Path
    """Folder of this run, outside of the checkout."""

    @property
    def home(self) -> pathlib.Path:
        """The farm's state."""
        return self.folder / "home"

    @property
    def kept(self) -> pathlib.Path:
        """Folder that outlives the machine, by cache or artifact."""
        return self.folder / "kept"

    @property
    def arrived(self) -> pathlib.Path:
        """Uploads of the other jobs of this run, a folder for each artifact."""
        return self.folder / "arrived"

    @property
    def shown(self) -> pathlib.Path:
        """Reports that are uploaded."""
        return self.folder / "reports"


def read(environment: Mapping[str, str]) -> Asked:
    """The inputs in the environment variables of a step; FarmError when one is wrong."""

    def given(name: str, default: str = "") -> str:
        return environment.get(f"{INPUT}{name}", "").strip() or default

    mode = given("MODE", "auto")
    if mode not in MODES:
        raise FarmError(f"mode {mode!r}: give one of {', '.join(MODES)}")
    if mode == "auto":
        event = environment.get("GITHUB_EVENT_NAME", "")
        mode = "gate" if event in PULL_REQUESTS else "hunt"
    try:
        select = tuple(shlex.split(given("SELECT")))
    except ValueError as error:
        raise FarmError(f"select {given('SELECT')!r}: {error}: quote it as in a shell") from None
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
        raise FarmError(f"minutes {text!r}: {error.message}") from None
