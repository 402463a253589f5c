"""Classifies a file by its format, which its path shows."""

from __future__ import annotations

import enum
import pathlib
import re
from typing import Final


class Kind(enum.Enum):
    """The kind of a file, which determines the targets that a change to it can affect."""

    CODE = "code"
    """Python source, which affects the targets that import it."""
    ALL = "all"
    """Settings, lock files and compiled sources, which may affect every target."""
    NOTHING = "nothing"
    """Files that no target reads, such as licenses and CI settings."""
    TEXT = "text"
    """A document. It affects the targets that import its package, or none if it is in no
    package."""
    DATA = "data"
    """A data file. It affects the targets that import its package, or all if it is in no
    package."""


_ALL: Final = frozenset(
    (
        "pyproject.toml", "setup.py", "setup.cfg", "manifest.in", "pipfile", "conftest.py",
        "pytest.ini", "tox.ini", "sitecustomize.py", "usercustomize.py", ".python-version",
        "cmakelists.txt", "makefile", "meson.build", "cargo.toml", "build.rs", "uv.toml",
    )
)  # fmt: skip
_LOCKED: Final = re.compile(
    r".*\.lock|(.*[-_.])?lock\.(json|ya?ml)|(requirements|constraints).*\.(txt|in)"
)
_COMPILED: Final = frozenset(
    (
        ".c",
        ".h",
        ".cc",
        ".cpp",
        ".cxx",
        ".hpp",
        ".hh",
        ".m",
        ".s",
        ".asm",
        ".cu",
        ".f",
        ".f90",
        ".pyx",
        ".pxd",
        ".pxi",
        ".rs",
        ".go",
        ".zig",
        ".so",
        ".pyd",
        ".a",
        ".o",
        ".pth",
        ".cmake",
    )
)
_TEXTS: Final = frozenset((".md", ".rst", ".adoc"))
_FOR_PEOPLE: Final = re.compile(
    r"(readme|licen[cs]e)(\.(md|rst|txt|adoc))?|py\.typed|\.git(ignore|attributes|modules|keep)"
    r"|\.editorconfig|\.pre-commit-config\.yaml|\.mailmap|mkdocs\.yml|\.readthedocs\.ya?ml"
)
_AT_THE_TOP: Final = re.compile(
    r"(copying|notice|authors|change(s|log)|history|news|contributing|security|codeowners"
    r"|code_of_conduct)(\.(md|rst|txt|adoc))?"
)
"""Names that mean documentation at the top level, but could be data inside a package."""
_FOR_CI: Final = frozenset((".github", ".gitlab", ".circleci", ".vscode", ".idea", ".devcontainer"))


def is_compiled(file: pathlib.PurePath) -> bool:
    """Return whether a file is the source or the result of a compiler."""
    return file.suffix.lower() in _COMPILED


def kind_of(file: pathlib.PurePath) -> Kind:
    """Return the kind of a project file, given its path relative to the project root.

    >>> kind_of(pathlib.PurePath("docs/use.md")), kind_of(pathlib.PurePath("shop/prices.json"))
    (<Kind.TEXT: 'text'>, <Kind.DATA: 'data'>)
    """
    name, ending = file.name.lower(), file.suffix.lower()
    if name in _ALL or ending in _COMPILED or _LOCKED.fullmatch(name):
        return Kind.ALL
    if ending in (".py", ".pyw"):
        return Kind.CODE
    if file.parts[0] in _FOR_CI or _FOR_PEOPLE.fullmatch(name):
        return Kind.NOTHING
    if len(file.parts) == 1 and _AT_THE_TOP.fullmatch(name):
        return Kind.NOTHING
    if ending == ".pyi":
        return Kind.NOTHING
    return Kind.TEXT if ending in _TEXTS else Kind.DATA
