"""Builds a native fuzz target in the checkout of one revision, and replays a crash there."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import shutil
import sys
import time
from collections.abc import Iterator
from typing import Any

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.gofuzz.source import functions_in
from fuzzfarm.targets.libfuzzer import build_settings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import ROOT_MARKERS, project_root, split_options
from fuzzfarm.targets.toolkit import builds
from fuzzfarm.triage.bisect.attempts import Attempt, attempt
from fuzzfarm.triage.bisect.search import Verdict
from fuzzfarm.triage.bisect.search_steps import OutOfTime


@dataclasses.dataclass(frozen=True, slots=True)
class Builder:
    """The means to test a crash of a native target on any revision of its project."""

    home: Home
    crash: Crash
    registry: Registry
    current: Selected
    """The target as it is in the working tree."""
    root: pathlib.Path
    """The project's root in the working tree."""
    command: str
    """The shell command that runs in each revision before the target's own build, or ""."""
    folder: pathlib.Path
    """The command's working directory, relative to the root."""

    def look(
        self, checkout: pathlib.Path, commit: str, scratch: pathlib.Path, deadline_s: float
    ) -> Attempt:
        """Return the verdict on the revision whose project root is `checkout`.

        `scratch` takes the place of the state directory in builds, and lasts for the whole search.
        Raise OutOfTime at the monotonic deadline, and MissingError if a tool is missing.
        """
        if not any((checkout / name).exists() for name in ROOT_MARKERS):
            (checkout / ROOT_MARKERS[0]).touch()  # the project may lie below the checkout's top
        with contextlib.chdir(checkout), _own_target_folder(scratch), builds.until(deadline_s):
            try:
                selected = self._built(checkout, scratch)
            except FarmError as error:
                if time.monotonic() >= deadline_s:
                    raise OutOfTime from error
                if isinstance(error, builds.MissingToolError):
                    raise
                return Attempt(Verdict.SKIP, self._reason(error, checkout, commit))
            environment = Environment(pathlib.Path(sys.executable), None)
            return attempt(self.home, self.crash, selected, environment)

    def _built(self, checkout: pathlib.Path, scratch: pathlib.Path) -> Selected:
        if self.command:
            variables = {"FUZZ_PROJECT": str(self.root / self.folder)}
            (checkout / self.folder).mkdir(parents=True, exist_ok=True)
            build = build_settings.in_shell(self.command, checkout / self.folder, variables)
            builds.run(build, scratch)
        try:
            (selected,) = select([self.current.name], self.registry)
        except FarmError:
            self._copy_harness(checkout)
            (selected,) = select([self.current.name], self.registry)
        if "build_command" in _settings(selected):  # `command` has replaced the revision's own
            selected = build_settings.with_settings(selected, build="")
        prepare = engine_of(selected.check).prepare
        return prepare(selected, scratch) if prepare else selected

    def _copy_harness(self, checkout: pathlib.Path) -> None:
        """Add today's fuzz target to a revision that is older than the target."""
        paths = _harness_of(self.current)
        for path in (it for it in paths if it.is_relative_to(self.root) and it != self.root):
            copy = checkout / path.relative_to(self.root)
            if not copy.parent.is_dir() or not copy.resolve().is_relative_to(checkout.resolve()):
                continue
            if path.is_dir():
                results = shutil.ignore_patterns("target", "corpus", "artifacts", "coverage")
                shutil.rmtree(copy, ignore_errors=True)
                # cargo would take files with their old times for those of the previous build.
                shutil.copytree(path, copy, True, results, copy_function=shutil.copy)
            else:
                shutil.copyfile(path, copy)

    def _reason(self, error: FarmError, checkout: pathlib.Path, commit: str) -> str:
        """Return why a revision is skipped, without the paths of its temporary checkout."""
        reason, _, log = str(error).replace(f"{checkout}/", "").partition(": see its log ")
        if not log:
            return reason
        kept = self.home.root / builds.FOLDER / f"bisect-{commit[:12]}.log"
        kept.parent.mkdir(exist_ok=True)
        shutil.copyfile(log, kept)
        return f"{reason}: see its log {kept}"


def is_native(selected: Selected) -> bool:
    """Return whether the code under test is compiled, and not installed from a package."""
    return engine_of(selected.check).prepare is not None


def builder(
    home: Home, crash: Crash, registry: Registry, selected: Selected, command: str | None
) -> Builder:
    """Return the builder for a crash. `command` is the value of `--build`.

    Raise FarmError if the target lies outside the project, or if nothing can build it.
    """
    name = split_options(parse(selected.name).argument)[0]
    root, settings = project_root(), _settings(selected)
    if pathlib.Path(name).is_absolute():
        raise FarmError(
            f"{name} lies outside the project {root}, so its revisions cannot be built: run the "
            "target and the search from within its own checkout"
        )
    if command:
        return Builder(home, crash, registry, selected, root, command, pathlib.Path())
    if "binary" in settings and "build" not in settings:
        raise FarmError(
            f"{name} has to be built for each revision: give the command with --build, as in "
            f"--build 'make {name}', or in [[{build_settings.TABLE}]] of pyproject.toml"
        )
    folder = pathlib.Path(settings.get("build_folder", root))
    below = folder.relative_to(root) if folder.is_relative_to(root) else pathlib.Path()
    return Builder(home, crash, registry, selected, root, settings.get("build_command", ""), below)


def _harness_of(selected: Selected) -> list[pathlib.Path]:
    """Return the cargo-fuzz folder or the Go test file that defines a target."""
    settings = _settings(selected)
    if selected.found.name == "gofuzz":
        files = pathlib.Path(settings["folder"]).glob("*_test.go")
        return [file for file in files if settings["function"] in functions_in(file)]
    return [pathlib.Path(settings["cargo_folder"])] if "cargo_folder" in settings else []


def _settings(selected: Selected) -> dict[str, Any]:
    return dict(selected.subject.described.settings) if selected.subject.described else {}


@contextlib.contextmanager
def _own_target_folder(scratch: pathlib.Path) -> Iterator[None]:
    """Let all revisions share their compiled dependencies, but not with the working tree."""
    name = "CARGO_TARGET_DIR"
    before = os.environ.get(name)
    os.environ[name] = str(scratch / "target")
    try:
        yield
    finally:
        del os.environ[name]
        os.environ.update({} if before is None else {name: before})
