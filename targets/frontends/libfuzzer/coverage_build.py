"""Runs a build command in a copy of the project, with clang's source-based coverage."""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
import shutil
from typing import Final

from fuzzfarm.targets.frontends.libfuzzer.settings import BinarySettings
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.foreign_folders import Foreign, is_cache, is_foreign
from fuzzfarm.targets.support.user_code import corpus_name
from fuzzfarm.targets.toolkit.binaries import builds, elf

FLAGS: Final = ("-fprofile-instr-generate", "-fcoverage-mapping")
_OVERRIDE: Final = "CCC_OVERRIDE_OPTIONS"
"""The variable with which clang edits its command line, whichever build system calls it."""
_CONFIGURED: Final = ("CMakeCache.txt", "build.ninja")
"""The files of a build folder whose absolute paths would lead back to the project."""


@dataclasses.dataclass(frozen=True, slots=True)
class Copy:
    """The folder of a build command, and its copy."""

    source: pathlib.Path
    folder: pathlib.Path

    def original(self, path: pathlib.Path) -> pathlib.Path:
        """Return the file of the project that a path in the copy stands for."""
        is_copied = path.is_relative_to(self.folder)
        return self.source / path.relative_to(self.folder) if is_copied else path


def built(
    settings: BinarySettings, home: pathlib.Path, scratch: pathlib.Path
) -> tuple[Copy, pathlib.Path]:
    """Return a copy of the project below `scratch`, and the binary that was built in it.

    Raise BuildError if the build fails, or could replace the user's binary.
    """
    source, binary = (pathlib.Path(it).resolve() for it in (settings.build_folder, settings.binary))
    command = settings.build_command
    if not binary.is_relative_to(source) or settings.build_folder in command:
        raise builds.BuildError("the build command is tied to the project's own folder")
    copy = _built(command, source, home, scratch.resolve())
    if isinstance(copy, str):
        raise builds.BuildError(copy)
    path = copy.folder / binary.relative_to(source)
    if not path.is_file():
        raise builds.BuildError("the build command made no binary in a copy of the project")
    return copy, path


@functools.cache
def _built(
    command: str, source: pathlib.Path, home: pathlib.Path, scratch: pathlib.Path
) -> Copy | str:
    """Return the copy after its build, or the reason why there is none."""
    copy = Copy(source, scratch / corpus_name("build", f"{source} {command}") / source.name)
    edits = " ".join((os.environ.get(_OVERRIDE, "#"), *(f"+{it}" for it in FLAGS)))
    variables = {_OVERRIDE: edits, "FUZZ_PROJECT": str(copy.folder), "CCACHE_DISABLE": "1"}
    # The build may run programs that it has compiled.
    build = builds.in_shell(command, copy.folder, variables | {"LLVM_PROFILE_FILE": os.devnull})
    try:
        _copy_sources(copy, home)
        builds.run(dataclasses.replace(build, name="the copy for coverage"), home)
    except (OSError, builds.BuildError, MissingError) as error:
        return str(error)
    return copy


def _copy_sources(copy: Copy, home: pathlib.Path) -> None:
    """Copy the project without the results of earlier builds, which `make` would keep."""

    def skipped(folder: str, names: list[str]) -> list[str]:
        return [name for name in names if not _is_source(pathlib.Path(folder, name), home)]

    shutil.copytree(copy.source, copy.folder, ignore=skipped, symlinks=True)


def _is_source(path: pathlib.Path, home: pathlib.Path) -> bool:
    if path.is_symlink():  # the build must not write through a link to the original
        return not path.readlink().is_absolute()
    if path.is_dir():
        if path.name == ".git" or path == home.resolve() or is_foreign(path, Foreign.INSTALLED):
            return False
        return not is_cache(path) and not any((path / name).exists() for name in _CONFIGURED)
    return path.is_file() and path.suffix not in (".a", ".o") and not elf.is_elf(path)
