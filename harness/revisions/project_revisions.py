"""Builds a target in the checkout of one revision, and replays a crash there.

`triage bisect` does so for a native target, a server, a program, a cluster, a web application or a
test suite. The gate does so for every target.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import shutil
import sys
import time
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.jobs.dependencies.revision import revision_of
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.revisions import cargo_outputs, revision_builds
from fuzzfarm.harness.revisions.attempts import OutOfTime, VersionAttempt, VersionVerdict, attempt
from fuzzfarm.harness.revisions.kept_builds import KeptBuilds
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery import server_subjects
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.frontends.libfuzzer import build_settings
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.checkouts import DEPENDENCIES
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.user_code import ROOT_MARKERS, project_root, split_options
from fuzzfarm.targets.toolkit import front_ends, input_sequences
from fuzzfarm.targets.toolkit.binaries import builds, elf
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.program import layout, wire
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings


class NotBuildableError(FarmError):
    """No other revision of a target can be built. The message is the cause and then the remedy."""

    def __init__(self, cause: str, remedy: str) -> None:
        super().__init__(f"{cause}: {remedy}")
        self.cause = cause


@dataclasses.dataclass(frozen=True, slots=True)
class Builder:
    """The means to build a target in any revision of its project. It can be pickled."""

    home: Home
    name: str
    """The target's selection."""
    root: pathlib.Path
    """The project's root in the working tree."""
    packages: revision_builds.Packages
    harness: tuple[pathlib.Path, ...] = ()
    """The files and folders of the working tree that define the target."""
    is_native: bool = False
    has_todays_harness: bool = False
    """Whether `harness` replaces that of a revision, because a test may be younger than a bug."""
    command: str = ""
    """The shell command that runs in each revision before the target's own build, or ""."""
    folder: pathlib.Path = dataclasses.field(default_factory=pathlib.Path)
    """The command's working directory, relative to the root."""
    targets_from: pathlib.Path | None = None
    """The project whose own targets are loaded, or None for those of the revision."""
    base: str = ""
    """The commit if the revision is the base of a change, whose builds are kept, and else ""."""
    todays_build: builder.OwnBuild | None = None
    """The working tree's `build`, for a revision whose entry does not have one yet."""

    def look(
        self,
        crash: Crash,
        checkout: pathlib.Path,
        commit: str,
        scratch: pathlib.Path,
        deadline_s: float,
    ) -> VersionAttempt:
        """Return the verdict on the revision whose project root is `checkout`.

        `scratch` takes the place of the state directory in builds, and lasts for the whole search.
        Raise OutOfTime at the monotonic deadline, and MissingError if a tool is missing.
        """
        with builds.until(deadline_s), contextlib.ExitStack() as stack:
            try:
                stack.enter_context(self.entered(checkout, scratch))
                selected = self.built(checkout, scratch)
            except FarmError as error:
                if time.monotonic() >= deadline_s:
                    raise OutOfTime from error
                if isinstance(error, builds.MissingToolError):
                    raise
                return VersionAttempt(
                    VersionVerdict.SKIP, self.reason(error, checkout, f"bisect-{commit[:12]}")
                )
            environment = Environment(pathlib.Path(sys.executable), None)
            return attempt(self.home, crash, selected, environment)

    @contextlib.contextmanager
    def entered(self, checkout: pathlib.Path, scratch: pathlib.Path) -> Iterator[None]:
        """Make the builds and the child processes of this block use a revision's code.

        Raise BuildError if the revision cannot get its own dependencies.
        """
        if not any((checkout / name).exists() for name in ROOT_MARKERS):
            (checkout / ROOT_MARKERS[0]).touch()  # the project may lie below the checkout's top
        variables = cargo_outputs.variables(*self._tops(checkout))
        if self._has_one_target_folder:
            variables["CARGO_TARGET_DIR"] = str(scratch / "target")
        revision = revision_of(self.root, checkout, self.home, scratch)
        with (
            revision_builds.entered(revision, self.packages),
            contextlib.chdir(checkout),
            revision_builds.environment(variables),
        ):
            yield

    def built(self, checkout: pathlib.Path, scratch: pathlib.Path) -> Selected:
        """Build the target in the block of `entered`, and return it. Raise FarmError on failure."""
        if self.command:
            variables = {"FUZZ_PROJECT": str(self.root / self.folder)}
            (checkout / self.folder).mkdir(parents=True, exist_ok=True)
            self._lend_dependencies(checkout)
            builds.run(builds.in_shell(self.command, checkout / self.folder, variables), scratch)
        if self.has_todays_harness:
            self._copy_harness(checkout)
        try:
            selected = self._selected()
        except FarmError:
            self._copy_harness(checkout)
            KeptBuilds.start_again(scratch)
            selected = self._selected()
        return self.prepared(selected, checkout, scratch)

    def prepared(
        self, selected: Selected, checkout: pathlib.Path, scratch: pathlib.Path
    ) -> Selected:
        """Build a selection of the revision in the block of `entered`, or raise FarmError."""
        make: builder.Make = builder.run
        named = _paths_in(selected.command, self.root)
        is_elsewhere = not named and "".join(selected.command[:1]).startswith("/")
        if is_elsewhere and builder.own_build(selected):
            raise FarmError(
                f"{selected.command[0]} is the same for every revision: let `build` put the "
                "program into the project, and name it there"
            )
        if self.command:  # it has replaced the revision's own
            make = _skip
        elif self.base and (named or not selected.command):
            # A command that names no file may run a result elsewhere, such as a container image.
            make = KeptBuilds(self.home, self.base, self._tops(checkout)[1]).make
        if self.is_native or selected.command:
            self._lend_dependencies(checkout)
        lacks_files = not named <= _paths_in(selected.command, checkout)
        if self.todays_build and lacks_files and not builder.own_build(selected):
            make(self.todays_build._replace(folder=checkout), scratch)
        return builder.prepare(selected, scratch, make)

    @property
    def _has_one_target_folder(self) -> bool:
        """Whether all revisions of a search use the same, as old ones need other dependencies."""
        return self.is_native and not self.base

    def _tops(self, checkout: pathlib.Path) -> tuple[pathlib.Path, pathlib.Path]:
        """Return the top folders of the working tree and of a revision, around the project."""
        pairs = zip((self.root, *self.root.parents), (checkout, *checkout.parents), strict=False)
        return next((pair for pair in pairs if (pair[1] / ".git").exists()), (self.root, checkout))

    def _lend_dependencies(self, checkout: pathlib.Path) -> None:
        if not self._has_one_target_folder:
            cargo_outputs.lend(*self._tops(checkout))

    def _selected(self) -> Selected:
        selected, *others = select([self.name], discover(self.targets_from))
        if others:
            raise FarmError(f"{self.name} selects several checks in this revision")
        return selected

    def _copy_harness(self, checkout: pathlib.Path) -> None:
        """Add today's fuzz target to a revision that is older than the target."""
        for path in (it for it in self.harness if it.is_relative_to(self.root) and it != self.root):
            copy = checkout / path.relative_to(self.root)
            if not copy.resolve().is_relative_to(checkout.resolve()):
                continue
            if self.is_native and not copy.parent.is_dir():
                continue
            copy.parent.mkdir(parents=True, exist_ok=True)
            if path.is_dir():
                results = shutil.ignore_patterns("target", "corpus", "artifacts", "coverage")
                shutil.rmtree(copy, ignore_errors=True)
                # cargo would take files with their old times for those of the previous build.
                shutil.copytree(path, copy, True, results, copy_function=shutil.copy)
            else:
                shutil.copyfile(path, copy)

    def reason(self, error: FarmError, checkout: pathlib.Path, log_name: str) -> str:
        """Return why a revision is skipped, and keep the log of its build under `log_name`.

        The reason has no paths of the temporary checkout.
        """
        reason, _, log = str(error).replace(f"{checkout}/", "").partition(": see its log ")
        if not log:
            return reason
        kept = self.home.root / builds.FOLDER / f"{log_name}.log"
        kept.parent.mkdir(exist_ok=True)
        shutil.copyfile(log, kept)
        return f"{reason}: see its log {kept}"


def runs_in_project(selected: Selected) -> bool:
    """Return whether the code under test is the project's folder, and not a Python package."""
    subject = selected.subject
    is_application = bool(subject.argument) and not (subject.package or subject.described)
    is_address = subject.argument == server_subjects.ADDRESS
    is_native = builder.is_compiled_by_engine(selected)
    return is_native or bool(selected.command) or (is_application and not is_address)


def builder_of(home: Home, crash: Crash, selected: Selected, command: str | None) -> Builder:
    """Return the builder for a crash. `command` is the value of `--build`.

    Raise NotBuildableError if the target lies outside the project, or if nothing can build it.
    """
    name = split_options(parse(selected.name).argument)[0]
    root = project_root()
    settings = CommonSettings.of_subject(selected.subject)
    engine = engine_of(selected.check)
    plain = Builder(
        home=home,
        name=selected.name,
        root=root,
        packages=revision_builds.packages_of(selected),
        harness=tuple(_harness_of(selected, crash)),
        is_native=engine.prepare is not None,
        has_todays_harness=engine.capabilities.tests_project,
        targets_from=root,
    )
    if pathlib.Path(name).is_absolute():
        raise NotBuildableError(
            f"{name} lies outside the project {root}, so its revisions cannot be built",
            "run the target and the search from within its own checkout",
        )
    if word := _fixed_path_in(selected.command, root):
        raise NotBuildableError(
            f"the command of {name} names {word}, which is the same for every revision",
            "write that path with {project} in pyproject.toml",
        )
    if command:
        return dataclasses.replace(plain, command=command)
    if selected.command and (own := builder.own_build(selected)):
        if f"{root}/" in own.command:  # it would build the working tree
            raise NotBuildableError(
                f"the build of {name} names {root}, which is the same for every revision",
                "write that path as a relative one in pyproject.toml",
            )
        return dataclasses.replace(plain, todays_build=own)  # each revision has its own command
    if word := _built_program_in(selected.command, root):
        advice = "add `build` to its entry in pyproject.toml, or give the command with --build"
        raise NotBuildableError(f"{word} has to be built for each revision", advice)
    if settings.binary and not settings.build:
        raise NotBuildableError(
            f"{name} has to be built for each revision",
            f"give the command with --build, as in --build 'make {name}', or in "
            f"[[{build_settings.TABLE}]] of pyproject.toml",
        )
    folder = pathlib.Path(settings.build_folder or root)
    below = folder.relative_to(root) if folder.is_relative_to(root) else pathlib.Path()
    return dataclasses.replace(plain, command=settings.build_command, folder=below)


def _skip(_build: builder.OwnBuild, _home: pathlib.Path) -> None:
    """Leave a build command out."""


def _paths_in(command: Sequence[str], folder: pathlib.Path) -> set[str]:
    """Return the words of a command that name a file in a project's folder."""
    words = (word.removeprefix("{project}/") for word in command)
    relative = (word for word in words if not word.startswith("/"))
    return {word for word in relative if os.path.isfile(folder / word)}  # noqa: PTH113 - never raises


def _fixed_path_in(command: Sequence[str], root: pathlib.Path) -> str:
    """Return a word of a command that is an absolute path of the working tree's own code, or ""."""
    shared = [f"{root}/{name}/" for name in DEPENDENCIES]
    return next(
        (it for it in command if f"{root}/" in it and not any(path in it for path in shared)), ""
    )


def _built_program_in(command: Sequence[str], root: pathlib.Path) -> str:
    """Return the program of a command if it is a binary in the project, and otherwise ""."""
    name = command[0].removeprefix("{project}/") if command else ""
    path = pathlib.Path(name)
    if "/" not in name or path.is_absolute() or path.parts[0] in DEPENDENCIES:
        return ""
    return name if not (root / path).is_file() or elf.read(root / path) else ""


def _harness_of(selected: Selected, crash: Crash) -> list[pathlib.Path]:
    """Return the files that define a target: its settings, test, cargo-fuzz folder or Go test."""
    if selected.command:
        defining = []
        if project := find_project(pathlib.Path.cwd()):
            settings_file, _ = project
            defining.append(settings_file)
        if selected.program:
            defining += _glue_files(selected.program)
        return defining
    if name_of := engine_of(selected.check).inputs.test_name:
        test = name_of(input_sequences.split(crash.data)[-1]) or ""
        return [project_root() / test.partition("::")[0]] if test else []
    described = selected.subject.described
    return front_ends.named(selected.found.name).harness_files(described) if described else []


def _glue_files(program: ProgramSettings) -> list[pathlib.Path]:
    """Return the project's files of a program. A revision before them can get a copy."""
    if program.glue:
        return layout.of_user(pathlib.Path(program.project, program.glue))
    root = project_root()
    search = ("grep", "--untracked", "-lzI", "-e", wire.REQUESTS)
    return [root / name for name in git.output_or_empty(root, *search).split("\0") if name]
