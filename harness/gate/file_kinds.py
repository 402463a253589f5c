"""Kind of a changed file, by its name and place alone."""

from __future__ import annotations

import enum
import pathlib
import re
from typing import Final


class Kind(enum.Enum):
    """Readers that a file may have."""

    CODE = "code"
    """Whoever imports it."""
    ALL = "all"
    """Everything: settings, pinned packages, sources that are compiled."""
    NOTHING = "nothing"
    """People, and programs that no target runs."""
    TEXT = "text"
    """Whoever imports the package that it lies in, else people."""
    DATA = "data"
    """Whoever imports the package that it lies in, or nobody knows."""


_ALL: Final = frozenset(
    (
        *("pyproject.toml", "setup.py", "setup.cfg", "manifest.in", "pipfile", "conftest.py"),
        *("pytest.ini", "tox.ini", "sitecustomize.py", "usercustomize.py", ".python-version"),
        *("cmakelists.txt", "makefile", "meson.build", "cargo.toml", "build.rs", "uv.toml"),
    )
)
_LOCKED: Final = re.compile(r".*\.lock|.*lock\.(json|ya?ml)|(requirements|constraints).*\.(txt|in)")
_COMPILED: Final = frozenset(
    (
        *(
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
        ),
        *(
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
        ),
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
"""Names of documents there, which may be anything within a package."""
_FOR_CI: Final = frozenset((".github", ".gitlab", ".circleci", ".vscode", ".idea", ".devcontainer"))


def kind_of(file: pathlib.PurePath) -> Kind:
    """Kind of a file of a project, given its path from the root.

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
