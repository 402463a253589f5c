"""Reads `[tool.fuzzfarm.apps]`, which defines how applications start and what their pages show."""

from __future__ import annotations

import dataclasses
import re
import shlex
from typing import Any, Final

from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.settings_tables import read

_NAME: Final = re.compile(r"[A-Za-z0-9_-]+")
NONE: Final = "apps"
"""The placeholder scenario of a project without applications, which reports that there are none."""
TABLE: Final = "[tool.fuzzfarm.apps"
"""The prefix of an application's table header, for use in error messages."""
EXAMPLE: Final = "[tool.fuzzfarm.apps.shop] start = 'python -m shop --port {port}'"


@dataclasses.dataclass(frozen=True, slots=True)
class Page:
    """An entry of `pages`: a request and the expected response."""

    path: str
    status: int = 200
    """The expected final status. Redirects are followed unless this is a 3xx status."""
    title: str = ""
    """The exact expected title. An empty string accepts any title."""
    has: tuple[str, ...] = ()
    """The strings that must occur in the page's visible text or in its source."""
    type: str = ""
    """The expected media type. An empty string accepts any type."""
    form: dict[str, Any] = dataclasses.field(default_factory=dict)
    """The fields to fill in. The first form of the page that has all of them is submitted."""


@dataclasses.dataclass(frozen=True, slots=True)
class App:
    """The table `[tool.fuzzfarm.apps.NAME]`."""

    name: str
    start: str
    """The command line that starts the server, which must stay in the foreground."""
    prepare: tuple[str, ...] = ()
    """The command lines to run first, in order.

    Their background processes end with the application.
    """
    pages: tuple[dict[str, Any], ...] = ({"path": "/"},)
    quiet: tuple[str, ...] = ()
    """The substrings that mark an error or warning as acceptable."""
    logs: tuple[str, ...] = ()
    """The log files that are checked in addition to the application's output."""
    start_s: float = 60.0
    """The wall-clock seconds within which the application must listen on its port."""
    page_s: float = 30.0
    """The wall-clock seconds that a page may take."""


def names(project: Project) -> tuple[str, ...]:
    """Return the application names as scenarios, or `NONE`.

    Raise FarmError for invalid settings.
    """
    return tuple(apps(project)) or (NONE,)


def apps(project: Project) -> dict[str, App]:
    """Return the applications by name. Raise FarmError for invalid settings."""
    file = project.folder / "pyproject.toml"
    tables = project.settings.get("apps", {})
    if not isinstance(tables, dict):
        raise FarmError(
            f"{file}: [tool.fuzzfarm]: apps = {tables!r} is not a table: write {EXAMPLE}"
        )
    found = {
        name: _app(name, values, f"{file}: {TABLE}.{name}]") for name, values in tables.items()
    }
    for app in found.values():
        pages(app)
    return found


def _app(name: str, values: object, where: str) -> App:
    if not _NAME.fullmatch(name):
        raise FarmError(f"{where}: use only letters, digits, - and _ in the name")
    found = read(App, values, where, name=name)
    for line in (found.start, *found.prepare):
        try:
            words = shlex.split(line)
        except ValueError as error:
            raise FarmError(f"{where}: {line!r} is not a valid command: {error}") from None
        if not words:
            raise FarmError(f"{where}: {line!r} is an empty command: name a program to run")
    return found


def pages(of: App) -> list[Page]:
    """Return the pages of an application. Raise FarmError for invalid settings."""
    found = []
    for number, values in enumerate(of.pages, 1):
        where = f"{TABLE}.{of.name}]: page {number}"
        page = read(Page, values, where)
        if not page.path.startswith("/"):
            raise FarmError(f"{where}: path = {page.path!r} must begin with /")
        for field, value in page.form.items():
            if not isinstance(value, str | int | float):
                raise FarmError(f"{where}: form: {field} = {value!r} must be a string or a number")
        found.append(page)
    return found
