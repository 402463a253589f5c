"""Decides from a module's name and file whose code it is: the project's, a test's or a library's.

A target lists the modules of its subject. A Hypothesis suite has no such list, so each of its
frames records whether it belongs to the project under test (see `Frame.project`).
"""

from __future__ import annotations

import dataclasses
import re
import sys
from typing import Final

# The standard library of all supported versions, so that crash IDs do not depend on the version.
_OTHER_STDLIB: Final = """
    _android_support _apple_support _ast_unparse _colorize _opcode_metadata _py_warnings _pyrepl
    aifc annotationlib asynchat asyncore audioop cgi cgitb chunk compression crypt distutils
    imghdr imp lib2to3 mailcap msilib nis nntplib ossaudiodev pathlib pipes smtpd sndhdr spwd
    string sunau telnetlib uu xdrlib
"""
_STDLIB: Final = frozenset(sys.stdlib_module_names) | frozenset(_OTHER_STDLIB.split())
_STDLIB_FILE: Final = re.compile(r"(?i)(^|[/\\])(python-?\d[\d.]*t?(\.zip)?|lib)[/\\]|^<frozen ")
INSTALLED_FILE: Final = re.compile(r"[/\\](site|dist)-packages[/\\]")
TEST_FILE: Final = re.compile(r"(?i)(^|[/\\])(test_[^/\\]*|[^/\\]*_test|conftest)\.py$")
_TEST_FOLDERS: Final = frozenset(("tests", "test"))


@dataclasses.dataclass(frozen=True, slots=True)
class SuiteProject:
    """The project that a Hypothesis suite tests. The defaults mean that nothing is known of it."""

    root: str = ""
    """The root directory that pytest chose."""
    packages: tuple[str, ...] = ()
    """The project's own top-level modules, which may be installed like any library."""
    libraries: tuple[str, ...] = ()
    """The installed packages that the suite tests, if the project has no code of its own."""

    def is_under_test(self, module: str, file: str) -> bool:
        """Return whether a module is in the project's code or in one of the `libraries`."""
        return self.owns(module, file) or module.partition(".")[0] in self.libraries

    def owns(self, module: str, file: str) -> bool:
        """Return whether a module is part of the code under test. Tests are not."""
        top = module.partition(".")[0]
        if top in ("fuzzfarm", "__main__") or not file.startswith("/"):
            return False
        if self.is_test(module, file):
            return False
        is_library = INSTALLED_FILE.search(file) or is_standard(module, file)
        return top in self.packages or not is_library

    def is_test(self, module: str, file: str) -> bool:
        """Return whether a module contains tests, or is a helper in a folder of tests."""
        folders = file.split("/")[:-1]
        if self.root and file.startswith(f"{self.root}/") and not INSTALLED_FILE.search(file):
            folders = folders[self.root.count("/") + 1 :]
        else:  # the directories above a project may have any name
            folders = [name for name in folders[-1:] if name == "tests"]
        names = (*folders, *module.split("."))
        return bool(TEST_FILE.search(file)) or not _TEST_FOLDERS.isdisjoint(names)


current: SuiteProject | None = None
"""The project whose suite this process runs, if it runs one."""


def is_project(module: str, file: str) -> bool:
    """Return whether a module belongs to the project whose suite this process runs."""
    return current is not None and current.owns(module, file)


def is_under_test(module: str, file: str, own: tuple[str, ...] = ()) -> bool:
    """Return whether a module is below one of `own`, or is tested by this process's suite."""
    if f"{module}.".startswith(tuple(f"{name}." for name in own)):
        return True
    return current is not None and current.is_under_test(module, file)


def is_standard(module: str, file: str) -> bool:
    """Return whether a module is in the standard library, judged by its file if that is known."""
    if module.partition(".")[0] not in _STDLIB:
        return False
    return not file or bool(_STDLIB_FILE.search(file) and not INSTALLED_FILE.search(file))
