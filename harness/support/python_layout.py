"""Reads how a checkout declares its package, its dependencies and its version of Python."""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
import re
from collections.abc import Mapping
from typing import Any, Final

from packaging.requirements import InvalidRequirement, Requirement
from packaging.specifiers import InvalidSpecifier, SpecifierSet
from packaging.utils import canonicalize_name

from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.errors import FarmError, one_line

LOCK_FILES: Final = ("uv.lock", "poetry.lock", "pdm.lock", "Pipfile.lock", "pylock.toml")
"""The lock files of Python projects. If a project has several, the first one counts."""
REQUIREMENT_FILES: Final = (
    "requirements.txt",
    "requirements-dev.txt",
    "requirements-test.txt",
    "dev-requirements.txt",
    "test-requirements.txt",
)
_PYTHON_REQUIRES: Final = re.compile(r"""python_requires\s*=\s*["']?([<>=!~][<>=!~\d.,* ]+)""")
_POETRY_RANGE: Final = re.compile(r"([\^~]?)(\d+\.\d+)[\d.*]*")


@dataclasses.dataclass(frozen=True, slots=True)
class ProjectLayout:
    """A checkout and the content of its `pyproject.toml`, which is empty if there is none."""

    root: pathlib.Path
    pyproject: Mapping[str, Any]

    def table(self, *path: str) -> Mapping[str, Any]:
        """Return a table of `pyproject.toml`; an empty one if it is absent."""
        found: Any = self.pyproject
        for key in path:
            found = found.get(key) if isinstance(found, dict) else None
        return found if isinstance(found, dict) else {}

    def has(self, *names: str) -> bool:
        """Return whether the root contains any of these files."""
        return any((self.root / name).is_file() for name in names)

    def text(self, name: str) -> str:
        """Return the content of a file in the root; an empty string if it is absent."""
        return (self.root / name).read_text("utf-8", "replace") if self.has(name) else ""

    @property
    def name(self) -> str:
        """The normalized name of the project's distribution, or empty if only a build knows it."""
        name = self.table("project").get("name") or self.table("tool", "poetry").get("name")
        return canonicalize_name(str(name or ""))

    @property
    def lock(self) -> str:
        """The name of the project's lock file, or empty if it has none."""
        return next(filter(self.has, LOCK_FILES), "")

    @property
    def is_locked(self) -> bool:
        """Whether a lock file determines the versions of the dependencies."""
        return bool(self.lock)

    @property
    def uses_poetry(self) -> bool:
        """Whether Poetry manages the project."""
        declared = self.has("poetry.lock") or bool(self.table("tool", "poetry"))
        return declared and self.lock in ("", "poetry.lock")

    @property
    def uses_uv(self) -> bool:
        """Whether `uv sync` can install the project, which holds for any PEP 621 project."""
        declared = self.table("project") or self.table("tool", "uv", "workspace")
        is_managed = self.table("tool", "uv").get("managed") is not False
        return bool(declared) and is_managed and not self.uses_poetry

    @property
    def is_package(self) -> bool:
        """Whether the project declares a package that pip can install."""
        if self.table("tool", "uv").get("package") is False:
            return False
        is_declared = bool(self.table("build-system")) or "[metadata]" in self.text("setup.cfg")
        return is_declared or self.has("setup.py")

    @property
    def requirement_files(self) -> list[str]:
        """The names of the requirement files in the root."""
        return [name for name in REQUIREMENT_FILES if self.has(name)]

    @property
    def source_folders(self) -> tuple[str, ...]:
        """The folders to import the project from, if it is not installed."""
        has_src = (self.root / "src").is_dir() and not self.has("src/__init__.py")
        return (str(self.root / "src"), str(self.root)) if has_src else (str(self.root),)

    def dependencies(self) -> list[Requirement]:
        """Return the unconditional dependencies that can be read without a build."""
        lines = self.text("requirements.txt").splitlines()
        texts = [re.split(r"\s+(?:#|--|\\)", line)[0] for line in lines]
        texts += self.table("project").get("dependencies", ())
        texts += [
            name
            for name, wanted in self.table("tool", "poetry", "dependencies").items()
            if name != "python" and isinstance(wanted, str)
        ]
        found = []
        for text in texts:
            with contextlib.suppress(InvalidRequirement):  # comments, options and paths
                found.append(Requirement(str(text)))
        return [one for one in found if one.marker is None]

    def pinned_python(self) -> str:
        """Return the first version in `.python-version`; an empty string if there is none."""
        lines = (line.strip() for line in self.text(".python-version").splitlines())
        return next((line for line in lines if line and not line.startswith("#")), "")

    def allowed_pythons(self) -> SpecifierSet:
        """Return the versions of Python that the project supports; all if that is unknown."""
        text = str(self.table("project").get("requires-python", ""))
        text = text or _of_poetry(str(self.table("tool", "poetry", "dependencies").get("python")))
        found = _PYTHON_REQUIRES.search(self.text("setup.cfg") + self.text("setup.py"))
        try:
            return SpecifierSet(text or (found[1] if found else ""))
        except InvalidSpecifier:
            return SpecifierSet()


def read(root: pathlib.Path) -> ProjectLayout:
    """Return the layout of a checkout. Raise FarmError if its `pyproject.toml` is invalid."""
    file = root / "pyproject.toml"
    try:
        return ProjectLayout(root, bounded_files.toml_file(file) if file.is_file() else {})
    except ValueError as error:
        raise FarmError(f"pyproject.toml cannot be read: {one_line(error)}: fix the file") from None


def _of_poetry(constraint: str) -> str:
    """Convert one of Poetry's constraints on Python, such as `^3.9`, to a version specifier."""
    if found := _POETRY_RANGE.fullmatch(constraint):
        return f">={found[2]}" if found[1] == "^" else f"=={found[2]}.*"
    return constraint if constraint.startswith(("<", ">", "=", "!", "~=")) else ""
