"""Builds the user's program before it is tested, so that a verdict is about today's source."""

from __future__ import annotations

import dataclasses
import filecmp
import os
import pathlib
import shutil
from typing import Final

from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.frontends.libfuzzer import build_settings
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.binaries import builds, cargo_messages
from fuzzfarm.targets.toolkit.program import settings, wire
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings

_outcomes: Final[dict[tuple[str, str, str], str]] = {}
"""For each build of this command, the reason why it has failed, or an empty string."""


def prepare(selected: Selected, home: pathlib.Path) -> Selected:
    """Run the build of a program. Raise FarmError if it fails, or does not make the program."""
    program = selected.program
    assert program is not None, "the caller has checked that"
    if not program.build:
        return selected
    folder = pathlib.Path(program.project)
    build = build_settings.in_shell(program.build, folder, {"FUZZ_PROJECT": str(folder)})
    made = cargo_messages.executables(builds.run(build, home))
    path = folder / program.file
    if "/" in program.file and path.name in made:
        _install(made[path.name], path)
    if "/" in program.file and not (folder / program.file).exists():
        raise builds.BuildError(
            f"{build.name} did not make {program.file}: correct `build` or `command`: see its log "
            f"{builds.log_of(build, home)}"
        )
    return selected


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


def prepare_for_run(selected: Selected, home: pathlib.Path) -> Selected:
    """Build a program once for all its jobs. After a failure, they end as not tested."""
    program = selected.program
    assert program is not None, "the caller has checked that"
    key = (program.project, program.build, program.file)
    if key not in _outcomes:
        try:
            prepare(selected, home)
            _outcomes[key] = ""
        except FarmError as error:
            _outcomes[key] = str(error)
    return with_program(selected, dataclasses.replace(program, build_failure=_outcomes[key]))


def glue_files() -> list[pathlib.Path]:
    """Return the project's files that speak the protocol. A revision before them can get a copy."""
    root = project_root()
    search = ("grep", "--untracked", "-lzI", "-e", wire.REQUESTS)
    return [root / name for name in git.output_or_empty(root, *search).split("\0") if name]


def with_program(selected: Selected, program: ProgramSettings) -> Selected:
    """Return a selection with other settings of its program."""
    return build_settings.with_settings(selected, **{settings.SETTING: program.to_record()})
