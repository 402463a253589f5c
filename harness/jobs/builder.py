"""The one builder for programs, servers, clusters and native fuzz targets.

It builds the version that a selection describes. `revisions.project_revisions` calls it for the
checkout of another revision.
"""

from __future__ import annotations

import filecmp
import functools
import os
import pathlib
import shutil
from collections.abc import Callable
from typing import NamedTuple

from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.jobs.instrumenting import shims, toolchains
from fuzzfarm.harness.jobs.instrumenting.toolchains import Scope
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.binaries import builds, cargo_messages
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.references import load


class OwnBuild(NamedTuple):
    """A shell command from the project's settings that builds a subject."""

    command: str
    folder: pathlib.Path
    file: str = ""
    """The path of the program that must exist afterwards, relative to `folder`, or ""."""
    coverage: Scope | None = None
    """The results that get coverage, if any."""

    @property
    def in_shell(self) -> builds.Build:
        """The build that runs the command."""
        return builds.in_shell(self.command, self.folder, {"FUZZ_PROJECT": str(self.folder)})


Make = Callable[[OwnBuild, pathlib.Path], None]
"""A function that gets the results of a command into its folder, given a state directory."""


def own_build(selected: Selected) -> OwnBuild | None:
    """Return the command that the project's settings have for building a subject, if any."""
    coverage = None
    if program := selected.program:
        command, folder, file = program.build, program.project, program.file
        if program.has_coverage:
            coverage = Scope.ALL if program.coverage else Scope.PROGRAMS
    elif selected.command:
        command, folder = selected.entry.get("build", "").strip(), selected.entry["project"]
        file = selected.command[0].removeprefix("{project}/")
        coverage = Scope.ALL if selected.entry.get("coverage") else None
    else:
        settings = CommonSettings.of_subject(selected.subject)
        command, folder, file = settings.build_command, settings.build_folder, ""
    if not command:
        return None
    is_path = "/" in file and "{" not in file
    if toolchains.RUNTIME_NAME in command:  # it links the runtime itself
        coverage = None
    return OwnBuild(command, pathlib.Path(folder), file if is_path else "", coverage)


def run(build: OwnBuild, home: pathlib.Path) -> None:
    """Run a command. Raise FarmError if it fails, or does not make its program."""
    _put_in_place(build, _output(build, home), home)


def _output(build: OwnBuild, home: pathlib.Path) -> str:
    """Run a command, and return its output. Coverage must not break a build that works without."""
    if build.coverage is None:
        return builds.run(build.in_shell, home)
    try:
        return builds.run(shims.instrumented(build.in_shell, build.coverage, home), home)
    except builds.BuildTimeoutError:
        raise
    except builds.BuildError as error:
        cause = error.cause
    output = builds.run(build.in_shell, home)
    builds.announce(f"{build.in_shell.name} was built without coverage, which fails with: {cause}")
    return output


def prepare(selected: Selected, home: pathlib.Path, make: Make = run) -> Selected:
    """Build a subject, and return its selection as a job needs it. Raise FarmError on failure."""
    if selected.program and selected.program.glue:
        _refresh_glue(selected)
    if build := own_build(selected):
        make(build, home)
    finish = engine_of(selected.check).prepare
    return finish(selected, home) if finish else selected


def prepare_for_run(selected: Selected, home: pathlib.Path) -> Selected:
    """Build a subject of the working tree, with one run of each command for all jobs.

    The jobs of a program, a server or a cluster whose build has failed end as not tested.
    """
    has_glue = selected.program is not None and bool(selected.program.glue)
    if not (has_glue or is_compiled_by_engine(selected) or own_build(selected)):
        return selected
    try:
        with progress.phase("building the code under test"):
            return prepare(selected, home, _run_once)
    except FarmError as error:
        if not selected.command:
            raise
        return selected.with_settings(build_failure=str(error))


def cargo_outputs(selected: Selected, home: pathlib.Path) -> dict[str, pathlib.Path]:
    """Return the programs that Cargo has named during `prepare_for_run`, by their file names."""
    build = own_build(selected)
    outcome = _outcome(build._replace(file=""), home) if build else ""
    return cargo_messages.executables(outcome) if isinstance(outcome, str) else {}


def is_compiled_by_engine(selected: Selected) -> bool:
    """Return whether a subject is a native fuzz target, for which its engine has a build step."""
    return engine_of(selected.check).prepare is not None


def _refresh_glue(selected: Selected) -> None:
    from fuzzfarm.targets.toolkit.program.glue import generated  # Jinja is slow to import

    assert selected.program, "only a program has glue"
    assert selected.subject.interfaces, "each target that takes a program declares its operations"
    generated.refresh(selected.program, load(selected.subject.interfaces))


def _run_once(build: OwnBuild, home: pathlib.Path) -> None:
    outcome = _outcome(build._replace(file=""), home)
    if isinstance(outcome, FarmError):
        raise outcome
    _put_in_place(build, outcome, home)


@functools.cache
def _outcome(build: OwnBuild, home: pathlib.Path) -> str | FarmError:
    try:
        return _output(build, home)
    except FarmError as error:
        return error


def _put_in_place(build: OwnBuild, output: str, home: pathlib.Path) -> None:
    """Take the program from where Cargo's messages name it. Raise BuildError if there is none."""
    if not build.file:
        return
    path = build.folder / build.file
    if made := cargo_messages.executables(output).get(path.name):
        _install(made, path)
    if not path.exists():
        raise builds.BuildError(
            f"{build.in_shell.name} did not make {build.file}: correct `build` or `command`: see "
            f"its log {builds.log_of(build.in_shell, home)}"
        )


def _install(made: pathlib.Path, path: pathlib.Path) -> None:
    """Copy a program to the path in its command. Processes of the former one keep running."""
    partial = path.with_name(f".{path.name}.{os.getpid()}")
    try:
        if path.is_file() and filecmp.cmp(made, path, shallow=False):
            return
        path.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(made, partial)
        partial.replace(path)
    except OSError as error:
        raise builds.BuildError(f"{made} cannot be copied to {path}: {error.strerror}") from error
