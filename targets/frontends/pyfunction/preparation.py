"""Repeats the set-up that a project's tests do before they import the code under test."""

from __future__ import annotations

import contextlib
import importlib.util
import inspect
import os
import pathlib
import re
import runpy
import sys
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.seeds.files import text_in
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.user_code import project_root

_VARIABLE: Final = "DJANGO_SETTINGS_MODULE"
_CONFIGURATIONS: Final = ("pytest.ini", "pyproject.toml", "tox.ini", "setup.cfg", "manage.py")
_NAMED: Final = re.compile(rf"""(?:{_VARIABLE}["']?\s*[=,:]|--ds[= ])\s*["']?([\w.]+)""")
_CONFTESTS: Final = ("conftest.py", "tests/conftest.py", "test/conftest.py")
_SETS_UP: Final = re.compile(r"os\.environ\b|settings\.configure\(|django\.setup\(")


def needs() -> dict[str, Any]:
    """Return the settings that name the project's Django settings and its files with set-up."""
    root = project_root()
    named = (_NAMED.search(text_in(root / name)) for name in _CONFIGURATIONS)
    module = os.environ.get(_VARIABLE) or next((it[1] for it in named if it), "")
    files = [str(root / it) for it in _CONFTESTS if _SETS_UP.search(text_in(root / it))]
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
            _configure(pathlib.Path(file))
    if not django or importlib.util.find_spec("django") is None:
        return
    os.environ.setdefault(_VARIABLE, django)
    try:
        importlib.import_module("django").setup()
    except Exception as error:  # settings are arbitrary code
        raise FarmError(
            f"Django cannot be set up with {django} ({type(error).__name__}: {one_line(error)}): "
            f"set {_VARIABLE} to the settings of your tests"
        ) from error


class _NoOptions:
    """A stand-in for pytest's configuration, in which no option is set."""

    def __getattr__(self, _name: str) -> Any:
        return self

    def __call__(self, *_arguments: object, **_keywords: object) -> None:
        return None

    def __bool__(self) -> bool:
        return False


def _configure(file: pathlib.Path) -> None:
    hook = runpy.run_path(str(file), run_name="conftest").get("pytest_configure")
    if callable(hook):
        hook(*(_NoOptions() for _ in inspect.signature(hook).parameters))
