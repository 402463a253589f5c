"""The roles of files, and the names that suggest one.

Inside a package, a name only decides where the inventory looks for evidence.
"""

from __future__ import annotations

import enum
import pathlib
import re
from typing import Final, NamedTuple


class Role(enum.StrEnum):
    """The part that a file plays in its project. The values appear in JSON."""

    PUBLIC = "public"
    """A module that users may import, and that a package run calls."""
    INTERNAL = "internal"
    """A module that runs only through public ones."""
    SCRIPT = "script"
    """A program, which a package run does not import."""
    TEST = "test"
    """A test or an example, or its data."""
    DATA = "data"
    BUILD = "build"
    """Settings, lock files and compiled sources."""
    DOCUMENT = "document"


class Entry(NamedTuple):
    """The role of a file or a top-level package, with the reason."""

    role: Role
    reason: str

    @property
    def is_library(self) -> bool:
        """Whether it is code that calls of the public interface may run."""
        return self.role in (Role.PUBLIC, Role.INTERNAL)


_TEST_FOLDER: Final = re.compile(
    r"(?i)(?:\w+_|unit)?test(?:s|ing|suite)?(?:[_-]?(?:data|files|cases))?|test_\w+"
    r"|fixtures?|examples?|samples?"
)
_TEST_FILE: Final = re.compile(r"(?:test_\w+|\w+_tests?|tests?|testing|conftest)\.py")
_PROGRAM: Final = re.compile(
    r"setup|migrations|examples?|demos?|docs?|bench(?:marks?)?|scripts?|bin|cli|main|cmdline"
    r"|manage|[aw]sgi"
)
_TOOL: Final = re.compile(
    r"setup|noxfile|tasks|fabfile|manage|hatch_build|build|dist|docs?|tools|scripts?|v?env"
    r"|bench(?:marks?)?|fuzz(?:ing|ers?|_\w+)?|\w+_fuzzer"
)
_SAMPLE: Final = re.compile(r"examples?|samples?|demos?|sandbox|test_?(?:app|project|site)")
_VENDORED: Final = re.compile(r"vendor(?:ed)?|extern|third_?party")


def names_tests(name: str) -> bool:
    """Return whether a file or folder has a name that tests or examples usually have."""
    return bool(_TEST_FILE.fullmatch(name) or _TEST_FOLDER.fullmatch(name))


def suggests_tests(relative: pathlib.PurePath) -> bool:
    """Return whether any part of a relative path is named like tests or examples."""
    return any(map(names_tests, relative.parts))


def names_program(name: str) -> bool:
    """Return whether a part of a package has a name that programs usually have."""
    return bool(_PROGRAM.fullmatch(name.removesuffix(".py")))


def names_tool(name: str) -> bool:
    """Return whether a top-level file or folder is named like a tool for the developers."""
    return bool(_TOOL.fullmatch(name.removesuffix(".py")))


def names_sample(name: str) -> bool:
    """Return whether a folder is named like an example, as `demo` and `sample_site` are."""
    return any(map(_SAMPLE.fullmatch, (name, *re.split("[-_]", name))))


def names_copy(name: str) -> bool:
    """Return whether a folder is named like the copies of other projects."""
    return bool(_VENDORED.fullmatch(name))


def is_collected(path: pathlib.PurePath) -> bool:
    """Return whether pytest collects a file by default, which depends on its name alone."""
    return path.suffix == ".py" and (path.stem.startswith("test_") or path.stem.endswith("_test"))
