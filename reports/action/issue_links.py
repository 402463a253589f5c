"""Carries issue numbers from one `mode: publish` job to the next, which has no other state.

Without its number, an issue that a maintainer deleted or transferred would be filed again.
"""

from __future__ import annotations

import dataclasses
import functools
import json
import pathlib
from collections.abc import Mapping

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash, Issue, merge
from fuzzfarm.harness.home import Home, write_atomic
from fuzzfarm.reports.action.asked import Asked


def restore(asked: Asked) -> None:
    """Add the saved issues to the crashes in the state directory."""
    home, links = Home(asked.home), _read(asked)
    for crash in _crashes(home):
        for name in links.keys() & {crash.id, *crash.aliases}:
            store.change(home, crash.id, functools.partial(_with_issues, links[name]))


def save(asked: Asked) -> None:
    """Save the issues of all crashes, and keep those of crashes that did not arrive this time."""
    links = _read(asked) | {it.id: it.issues for it in _crashes(Home(asked.home)) if it.issues}
    record = {
        name: {repository: dataclasses.asdict(issue) for repository, issue in issues.items()}
        for name, issues in links.items()
    }
    _path(asked).parent.mkdir(parents=True, exist_ok=True)
    write_atomic(_path(asked), json.dumps(record, indent=1, sort_keys=True).encode())


def _with_issues(issues: Mapping[str, Issue], crash: Crash) -> Crash:
    return merge(crash, dataclasses.replace(crash, issues=issues))


def _crashes(home: Home) -> list[Crash]:
    return [crash for crash in store.crashes(home) if isinstance(crash, Crash)]


def _read(asked: Asked) -> dict[str, Mapping[str, Issue]]:
    """Return the issues by crash ID and repository. A missing or damaged file has none."""
    try:
        return {
            name: {repository: Issue(**fields) for repository, fields in issues.items()}
            for name, issues in json.loads(_path(asked).read_bytes()).items()
        }
    except (FileNotFoundError, ValueError, TypeError, AttributeError):
        return {}


def _path(asked: Asked) -> pathlib.Path:
    return asked.folder / "issues" / "issues.json"
