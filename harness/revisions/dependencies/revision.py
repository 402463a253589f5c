"""The checkout that gets dependencies, and the commands that install them."""

from __future__ import annotations

import contextlib
import pathlib
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fuzzfarm.targets.support import foreign_folders
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.binaries import builds
from fuzzfarm.targets.toolkit.servers.starting import last_words


class DependencyError(builds.BuildError):
    """A revision cannot get its own dependencies, so its behaviour proves nothing."""


class Mismatch(NamedTuple):
    """A package whose installed version is not the one that a file asks for."""

    name: str
    installed: str
    wanted: str


class Revision(NamedTuple):
    """The checkout of a revision, and the working tree. Both are the tops of their repositories."""

    tree: pathlib.Path
    checkout: pathlib.Path
    project: pathlib.Path
    """The project's root in `checkout`."""
    cache: pathlib.Path
    """The folder that keeps installations for later commands."""
    scratch: pathlib.Path
    """The folder for logs."""

    def today(self, path: pathlib.Path) -> pathlib.Path:
        """Return the path in the working tree for one in the checkout."""
        return self.tree / path.relative_to(self.checkout)

    def name_of(self, path: pathlib.Path) -> str:
        """Return a path of the checkout as messages show it."""
        return str(path.relative_to(self.checkout))

    def differs(self, path: pathlib.Path) -> bool:
        """Return whether a file of the checkout has another content in the working tree."""
        return content_of(path) != content_of(self.today(path))

    def folders(self) -> list[pathlib.Path]:
        """Return the folders with the revision's own files, each before those inside it."""
        reasons = foreign_folders.NO_CODE | foreign_folders.Foreign.VENDORED
        return [folder for folder, _, _ in foreign_folders.walk(self.checkout, reasons)]

    def around_project(self) -> list[pathlib.Path]:
        """Return the project's root and the folders above it in the checkout, nearest first."""
        folders = (self.project, *self.project.parents)
        return [folder for folder in folders if folder.is_relative_to(self.checkout)]

    def run(self, command: Sequence[str], file: pathlib.Path) -> None:
        """Run a package manager for a file. Raise BuildError if it fails or takes too long."""
        shown = f"`{' '.join(command)}` for {self.name_of(file)}"
        build = builds.Build(f"the dependencies of {self.name_of(file)}", command, file.parent)
        try:
            builds.run(build, self.scratch)
        except builds.MissingToolError:
            raise DependencyError(f"{shown} failed: {command[0]} is not on PATH") from None
        except builds.BuildTimeoutError:
            raise builds.BuildTimeoutError(f"{shown} did not end in time") from None
        except (builds.BuildError, MissingError):
            log = content_of(builds.log_of(build, self.scratch)).decode(errors="replace")
            line = last_words(log.partition("\n")[2]).replace(f"{self.checkout}/", "")
            raise DependencyError(f"{shown} failed: {line or 'it printed nothing'}") from None


def content_of(file: pathlib.Path) -> bytes:
    """Return the content of a file, which is empty if it cannot be read."""
    try:
        return file.read_bytes()
    except OSError:
        return b""


@contextlib.contextmanager
def attempt(record: pathlib.Path) -> Iterator[None]:
    """Write the outcome of an installation to a file, which is empty after a success."""
    try:
        yield
    except DependencyError as error:
        record.write_text(str(error), encoding="utf-8")
        raise
    record.touch()


def is_done(record: pathlib.Path) -> bool:
    """Return whether an `attempt` has succeeded, in any process. Raise the error of a failure."""
    if failure := content_of(record):
        raise DependencyError(failure.decode())
    return record.exists()
