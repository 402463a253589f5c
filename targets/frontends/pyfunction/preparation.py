"""Repeats the set-up that a project's tests do before they import the code under test."""

from __future__ import annotations

import contextlib
import importlib.util
import os
import pathlib
import re
import runpy
import sys
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import django_settings
from fuzzfarm.targets.frontends.pyfunction.django_settings import VARIABLE
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.harvest.files import text_in

_CONFTESTS: Final = ("conftest.py", "tests/conftest.py", "test/conftest.py")
_SETS_UP: Final = re.compile(r"os\.environ\b|settings\.configure\(|django\.setup\(")
_CONFIGURES: Final = re.compile(rf"settings\.configure\(|{VARIABLE}")


def needs() -> dict[str, Any]:
    """Return the settings that name the project's Django settings and its files with set-up."""
    root = project_root()
    module = django_settings.find(root)
    files = [str(root / it) for it in _CONFTESTS if _SETS_UP.search(text_in(root / it))]
    if not module:
        inner = (folder / "conftest.py" for folder in django_settings.set_up_folders(root))
        first = next((str(path) for path in inner if _CONFIGURES.search(text_in(path))), None)
        if first is not None and first not in files:
            files.append(first)
    found = {"django": module, "conftests": files}
    return (
        {key: it for key, it in found.items() if it} | {"project": str(root)}
        if any(found.values())
        else {}
    )


def set_up(project: str, django: str, conftests: Sequence[str]) -> None:
    """Run the files, and set Django up. Raise FarmError if Django rejects the settings."""
    sys.path += [project] if project and project not in sys.path else []
    for file in conftests:
        # The function may not need this set-up, and its import reports it if it does.
        with contextlib.suppress(Exception, SystemExit):
            _configure(pathlib.Path(file), project)
    # A conftest.py may choose the settings, and leave the rest to pytest-django.
    django = django or os.environ.get(VARIABLE, "")
    if not (django or _is_configured()) or importlib.util.find_spec("django") is None:
        return
    try:
        if django:
            _choose_settings(pathlib.Path(project), django)
        importlib.import_module("django").setup()
    except (Exception, SystemExit) as error:  # settings are arbitrary code
        raise FarmError(
            f"Django cannot be set up with {django or 'conftest.py'} ({type(error).__name__}: "
            f"{one_line(error)}): set {VARIABLE} to the settings of your tests"
        ) from error


def announce_settings(project: str, django: str, conftests: Sequence[str]) -> None:
    """Name Django's settings for a test command, as tox or the developer's shell would."""
    if django and not (conftests or django_settings.is_script(django)):
        _choose_settings(pathlib.Path(project), django)


def _is_configured() -> bool:
    return "django.conf" in sys.modules and bool(sys.modules["django.conf"].settings.configured)


def _choose_settings(root: pathlib.Path, settings: str) -> None:
    folder = str(django_settings.import_folder(root, settings))
    if folder not in sys.path:
        sys.path.append(folder)
    if not django_settings.is_script(settings):
        os.environ.setdefault(VARIABLE, settings)
    elif not _is_configured():
        from unittest import mock

        # The script ends where it would set Django up, so it runs no test.
        script = str(root / settings)
        with (
            mock.patch("django.setup", side_effect=SystemExit),
            mock.patch("sys.argv", django_settings.command_of(script)),
            contextlib.chdir("."),
            contextlib.suppress(SystemExit),
        ):
            runpy.run_path(script, run_name="__main__")


class _NoOptions:
    """A stand-in for pytest's configuration, in which no option is set."""

    def __getattr__(self, _name: str) -> Any:
        return self

    def __call__(self, *_arguments: object, **_keywords: object) -> None:
        return None

    def __bool__(self) -> bool:
        return False


def _configure(file: pathlib.Path, project: str) -> None:
    # Relative imports need the name of the package.
    folders = file.parent.relative_to(project).parts if file.is_relative_to(project) else ()
    hook = runpy.run_path(str(file), run_name=".".join([*folders, "conftest"])).get(
        "pytest_configure"
    )
    if callable(hook):
        hook(*(_NoOptions() for _ in signatures.signature(hook).parameters))
