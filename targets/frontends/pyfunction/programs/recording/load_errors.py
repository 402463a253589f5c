"""Describes the exceptions that keep a project's tests from loading."""

from __future__ import annotations

import pathlib
import sys
import traceback
from typing import Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.programs.recording.time_limit import Overdue
from fuzzfarm.targets.support.errors import summary
from fuzzfarm.targets.support.libraries import pytest_internals

INSTALL: Final = "install the dependencies of the tests"


class LoadError(NamedTuple):
    """The reason why a test file or pytest cannot run. The last two fields may be empty."""

    error: str
    location: str
    advice: str

    def sentence(self, subject: str) -> str:
        """Return the warning that `subject`, such as "the tests", cannot run."""
        cause = self.error
        if self.location:
            cause += f", in {self.location}"
        text = f"{subject} cannot run ({cause})"
        if self.advice:
            text += f"; {self.advice}"
        return text


def described(error: BaseException, root: pathlib.Path, file: str = "") -> LoadError:
    """Describe an error of the project in `root`. `file` is what was being loaded, if known."""
    while error.__cause__ and pytest_internals.is_own_error(
        error, "CollectError", "ConftestImportFailure"
    ):
        error = error.__cause__
    if pytest_internals.is_own_error(error, "ImportPathMismatchError"):
        return _duplicate(str(error.args[1]), root, file)
    location = _relative(_location(error, root) or file, root)
    if isinstance(error, Overdue):
        return LoadError("it took too long", location, "see record-seconds")
    advice = INSTALL if _lacks_dependency(error, root) else ""
    return LoadError(_relative(summary(error), root), location, advice)


def _duplicate(other: str, root: pathlib.Path, file: str) -> LoadError:
    """Describe a file that cannot be imported, because the file `other` has taken its name."""
    return LoadError(
        f"{_relative(file, root)} has the same module name as {_relative(other, root)}",
        location="",
        advice="rename one, or make their folders packages with different names",
    )


def _location(error: BaseException, root: pathlib.Path) -> str:
    """Return the innermost line of the project that an error has passed, as `FILE:LINE`, or ""."""
    lines: list[tuple[str, int | None]] = [
        (frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)
    ]
    if isinstance(error, SyntaxError) and error.filename:
        lines.append((error.filename, error.lineno))
    for file, line in reversed(lines):
        path = pathlib.Path(file)
        # A project's folder often holds its virtual environment, too.
        if path.is_relative_to(root) and "site-packages" not in path.relative_to(root).parts:
            return f"{file}:{line}"
    return ""


def _lacks_dependency(error: BaseException, root: pathlib.Path) -> bool:
    """Return whether the error comes from a missing module that an installation can provide."""
    missing = error if isinstance(error, ModuleNotFoundError) else error.__cause__
    if not isinstance(missing, ModuleNotFoundError):
        return False
    if not missing.name:
        return True
    package = missing.name.partition(".")[0]
    is_installed = getattr(sys.modules.get(package), "__file__", None) is not None
    is_in_project = any((root / package).glob("*.py")) or (root / f"{package}.py").exists()
    return not (is_installed or is_in_project)


def _relative(text: str, root: pathlib.Path) -> str:
    return text.replace(f"{root}/", "")
