"""The checkout that gets dependencies, and the commands that install them."""

from __future__ import annotations

import contextlib
import itertools
import json
import pathlib
import re
import shutil
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.changes import checkout
from fuzzfarm.harness.jobs import environments, permissions
from fuzzfarm.harness.sandbox import revision_build
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support import checkouts, foreign_folders
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.binaries import builds
from fuzzfarm.targets.toolkit.servers.starting import last_words

_MAIN: Final = (
    f"import sys; sys.path.insert(0, sys.argv[1]); from {revision_build.__name__} import main; "
    "sys.exit(main(sys.argv[2:]))"
)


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

    def working_copy(self) -> Revision:
        """Return a copy of the working tree, in which a package manager may be asked."""
        copy = checkout.copy_of_working_tree(self.tree)
        return self._replace(checkout=copy, project=copy / self.name_of(self.project))

    def run(
        self,
        command: Sequence[str],
        file: pathlib.Path,
        folder: pathlib.Path | None = None,
        variables: Mapping[str, str | None] | None = None,
    ) -> str:
        """Run a package manager for a file, and return its output. None unsets a variable.

        Raise BuildError if it is missing, fails or takes too long.
        """
        words = itertools.takewhile(lambda word: not word.startswith("-"), command[1:])
        program = " ".join((pathlib.Path(command[0]).name, *words))
        shown = f"`{program}` for {self.name_of(file)}"
        if shutil.which(command[0]) is None:
            raise DependencyError(f"{shown} cannot run: install {command[0]}, or add it to PATH")
        given = variables or {}
        unset = [word for name in given if given[name] is None for word in ("-u", name)]
        build = builds.Build(
            f"the dependencies of {self.name_of(file)}",
            ("env", *unset, *command) if unset else command,
            folder or file.parent,
            {name: value for name, value in given.items() if value is not None}
            | confinement(self.tree, self.checkout),
            timeout_s=environments.INSTALL_TIMEOUT_S,
        )
        try:
            return builds.run(build, self.scratch)
        except builds.BuildTimeoutError:
            raise builds.BuildTimeoutError(f"{shown} did not end in time") from None
        except (builds.BuildError, MissingError):
            log = content_of(builds.log_of(build, self.scratch)).decode(errors="replace")
            line = _cause(program, log.partition("\n")[2]).replace(f"{self.checkout}/", "")
            raise DependencyError(f"{shown} failed: {line or 'it printed nothing'}") from None


def _cause(program: str, output: str) -> str:
    """Return the line of a package manager's output that explains its failure."""
    if program.startswith("uv "):
        return environments.essence(output)
    # Poetry prints an exception's class, its message, and then the source code around it.
    if program.startswith("poetry ") and (found := re.search(r"\w+Error\n\s+(.+)", output)):
        return found[1]
    return last_words(output)


def revision_of(
    root: pathlib.Path, copy: pathlib.Path, home: Home, scratch: pathlib.Path
) -> Revision:
    """Return the revision in which `copy` is the counterpart of the project `root`."""
    tree, top = map(checkouts.top_of, (root, copy))
    return Revision(tree, top, copy.resolve(), home.envs.resolve(), scratch)


def confinement(root: pathlib.Path, copy: pathlib.Path) -> dict[str, str]:
    """Return the environment variables with which a process confines each of its builds."""
    folders = (str(checkouts.top_of(folder)) for folder in (root, copy))
    use_kernel = "yes" if permissions.mode() == permissions.ON else ""
    # Without -I, a module of the revision on PYTHONPATH could hide one of ours.
    python = (sys.executable, "-I", "-B", "-c", _MAIN, early_start.ROOT)
    return {builds.WRAPPER: json.dumps([*python, *folders, use_kernel])}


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
