"""What `[tool.fuzzfarm.apps]` says: applications, how each is started, and what its pages show."""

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
"""Scenario of a project without applications, which says so."""
TABLE: Final = "[tool.fuzzfarm.apps"
"""Beginning of the name of an application's table."""
EXAMPLE: Final = "[tool.fuzzfarm.apps.shop] start = 'python -m shop --port {port}'"


@dataclasses.dataclass(frozen=True, slots=True)
class Page:
    """An entry of `pages`: a request, and what must come."""

    path: str
    status: int = 200
    """Status of the last answer; redirects are followed, unless it is that of one."""
    title: str = ""
    """The whole title; empty: any."""
    has: tuple[str, ...] = ()
    """Texts that the page shows, or that its source has."""
    type: str = ""
    """Media type; empty: any."""
    form: dict[str, Any] = dataclasses.field(default_factory=dict)
    """Fields that are filled in, in the form of this page that has them, before it is sent."""


@dataclasses.dataclass(frozen=True, slots=True)
class App:
    """The table `[tool.fuzzfarm.apps.NAME]`."""

    name: str
    start: str
    """Command line that serves; it stays in the foreground."""
    prepare: tuple[str, ...] = ()
    """Command lines before it, in order. What they leave running ends with the application."""
    pages: tuple[dict[str, Any], ...] = ({"path": "/"},)
    quiet: tuple[str, ...] = ()
    """Parts of lines in its log that are fine."""
    logs: tuple[str, ...] = ()
    """Files that it writes its log to, besides what it prints."""
    start_s: float = 60.0
    """Wall seconds within which it listens."""
    page_s: float = 30.0
    """Wall seconds that a page may take."""


def names(project: Project) -> tuple[str, ...]:
    """Scenarios: the names of the applications, or `NONE`. FarmError when one is told wrongly."""
    return tuple(apps(project)) or (NONE,)


def apps(project: Project) -> dict[str, App]:
    """Name → application; FarmError when one is told wrongly."""
    file = project.folder / "pyproject.toml"
    tables = project.settings.get("apps", {})
    if not isinstance(tables, dict):
        raise FarmError(f"{file}: [tool.fuzzfarm]: apps = {tables!r}: write {EXAMPLE}")
    found = {name: _app(name, told, f"{file}: {TABLE}.{name}]") for name, told in tables.items()}
    for app in found.values():
        pages(app)
    return found


def _app(name: str, told: object, where: str) -> App:
    if not _NAME.fullmatch(name):
        raise FarmError(f"{where}: a name has letters, digits, - and _")
    found = read(App, told, where, name=name)
    for line in (found.start, *found.prepare):
        try:
            words = shlex.split(line)
        except ValueError as error:
            raise FarmError(f"{where}: {line!r} is no command line: {error}") from None
        if not words:
            raise FarmError(f"{where}: {line!r} is no command line: give a program")
    return found


def pages(of: App) -> list[Page]:
    """Its pages; FarmError when one is told wrongly."""
    found = []
    for number, told in enumerate(of.pages, 1):
        where = f"{TABLE}.{of.name}]: page {number}"
        page = read(Page, told, where)
        if not page.path.startswith("/"):
            raise FarmError(f"{where}: path = {page.path!r}: begin it with /")
        for field, value in page.form.items():
            if not isinstance(value, str | int | float):
                raise FarmError(f"{where}: form: {field} = {value!r}: give a text or number")
        found.append(page)
    return found
