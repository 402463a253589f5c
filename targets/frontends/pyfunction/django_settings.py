"""Finds the Django settings that a project's own test set-up uses."""

from __future__ import annotations

import importlib.util
import os
import pathlib
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.discovery import pytest_settings
from fuzzfarm.targets.support.foreign_folders import is_foreign
from fuzzfarm.targets.support.inventory.roles import names_program
from fuzzfarm.targets.toolkit.harvest.files import text_in

VARIABLE: Final = "DJANGO_SETTINGS_MODULE"
_RUNNER: Final = re.compile(r"(?:run|load|quick)[-_]?tests?\.(?:py|sh)|tests?_?runner\.py")
_TASK_FILES: Final = ("noxfile.py", "Makefile", "justfile", "Justfile")
_MODULE: Final = r"([A-Za-z_][\w.]*)(?![\w.{%$])"
_PYTEST_OPTION: Final = re.compile(rf"""--ds[=\s"',]+{_MODULE}""")
_TEST_OPTION: Final = re.compile(rf"""\btest\b.*--settings[= "',]+{_MODULE}""")
_IN_SETTINGS: Final = re.compile(rf"""{VARIABLE}["']?\s*(?:[?:]?=|:-?)\s*["']?{_MODULE}""")
_IN_PYTHON: Final = re.compile(rf"""{VARIABLE}["']?\s*\]?\s*[=,:]\s*\(?\s*["']{_MODULE}["']""")
_COMMENT: Final = re.compile(r"^\s*[#;].*", re.MULTILINE)
_STARTS_DJANGO: Final = re.compile(r"django\.setup\(|execute_from_command_line\(")


def find(root: pathlib.Path) -> str:
    """Return the name of the settings module, or an empty string if the project names none.

    If a script computes the settings, return its relative path instead; see `is_script`.
    """
    if named := os.environ.get(VARIABLE):
        return named
    for file in _sources(root):
        text = _COMMENT.sub("", text_in(file))
        assignment = _IN_PYTHON if file.suffix == ".py" else _IN_SETTINGS
        for pattern in (_PYTEST_OPTION, _TEST_OPTION, assignment):
            if found := pattern.search(text):
                return found[1]
        is_runner = file.suffix == ".py" and (file.stem == "manage" or _RUNNER.fullmatch(file.name))
        configures = VARIABLE in text or "settings.configure(" in text
        if is_runner and configures and _STARTS_DJANGO.search(text):
            return f"./{file.relative_to(root)}"
    return ""


def is_script(settings: str) -> bool:
    """Return whether a result of `find` is a script, which has to run up to `django.setup()`."""
    return settings.startswith("./")


def command_of(script: str) -> list[str]:
    """Return the value of `sys.argv` with which a script runs the tests."""
    return [script, "test"] if script.endswith("/manage.py") else [script]


def import_folder(root: pathlib.Path, settings: str) -> pathlib.Path:
    """Return the folder that must be on the module search path for a result of `find`."""
    if is_script(settings):
        return (root / settings).parent
    path = settings.replace(".", "/")
    # The library itself may have a module `settings`, which is not at the top of the search path.
    for folder in sorted(set_up_folders(root), key=lambda folder: not _is_start(folder, root)):
        if any(os.path.lexists(folder / f"{path}{end}") for end in (".py", "/__init__.py")):
            return folder
    return root


def _is_start(folder: pathlib.Path, root: pathlib.Path) -> bool:
    """Return whether a folder is one in which a command of the project may start."""
    return folder == root or (folder / "manage.py").is_file() or bool(runners_in(folder))


def set_up_folders(root: pathlib.Path) -> list[pathlib.Path]:
    """Return the folders that may have the set-up of the tests, the outermost ones first."""
    if not _has_django():
        return [root]
    children = _children(root)
    inner = (folder for child in children for folder in _children(child))
    of_tests = (folder for folder in inner if "test" in str(folder.relative_to(root)))
    return [root, *children, *of_tests]


def runners_in(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return the scripts in a folder that are named like a runner of tests."""
    return sorted(path for path in folder.glob("*test*") if _RUNNER.fullmatch(path.name))


def _has_django() -> bool:
    return importlib.util.find_spec("django") is not None


def _children(folder: pathlib.Path) -> list[pathlib.Path]:
    # The settings of an example site are not those of the tests.
    _, names, _ = next(os.walk(folder), ("", [], []))
    paths = (folder / name for name in sorted(names) if not names_program(name.partition("_")[0]))
    return [path for path in paths if os.access(path, os.X_OK) and not is_foreign(path)]


def _sources(root: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the files that may name the settings. Those for tests precede those for a site."""
    yield from (root / name for name in (*pytest_settings.FILES, "tox.toml"))
    if not _has_django():  # it is optional here, or only the environment of a release has it
        yield root / "manage.py"
        return
    folders = set_up_folders(root)
    for folder in (*folders, root / "scripts"):
        yield from runners_in(folder)
    for folder in (root, root / "tests", root / "test"):
        yield from (folder / "conftest.py", folder / "__init__.py")
    yield from (root / name for name in (*_TASK_FILES, "manage.py"))
    # A library does not depend on a site that lies next to it.
    is_library = (root / "setup.py").exists() or "[build-system]" in text_in(
        root / "pyproject.toml"
    )
    for folder in folders[1:]:
        if not is_library or re.search("^src$|test", str(folder.relative_to(root))):
            yield from filter(None, [pytest_settings.file_in(folder), folder / "manage.py"])
