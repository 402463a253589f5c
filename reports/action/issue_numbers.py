"""Keeps the issue of each crash between runs.

GitHub does not list a deleted or transferred issue, so only its number prevents a second one.
"""

from __future__ import annotations

import dataclasses
import functools
import json
import pathlib
from collections.abc import Iterable, Mapping

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.facts import Issue
from fuzzfarm.harness.support.home import Home, write_atomic

Issues = Mapping[str, Issue]
"""The issues of one crash, by repository."""


def restore(file: pathlib.Path, home: Home) -> None:
    """Add the saved issues to the crashes in the state directory."""
    saved = _read(file)
    for crash in list(store.crashes(home)):
        if isinstance(crash, Crash):
            for name in saved.keys() & {crash.id, *crash.aliases}:
                store.change(home, crash.id, functools.partial(_with_issues, saved[name]))


def save(file: pathlib.Path, crashes: Iterable[Crash]) -> bool:
    """Save the issues of these crashes, and return whether the file has changed.

    The issues of other crashes stay, because their job may only have failed to report.
    """
    before = _read(file)
    after = before | {crash.id: dict(crash.issues) for crash in crashes if crash.issues}
    if after == before:
        return False
    file.parent.mkdir(parents=True, exist_ok=True)
    write_atomic(file, json.dumps(after, default=dataclasses.asdict).encode())
    return True


def _with_issues(issues: Issues, crash: Crash) -> Crash:
    both = sorted([*issues.items(), *crash.issues.items()], key=lambda item: item[1].time_s)
    return dataclasses.replace(crash, issues=dict(both))


def _read(file: pathlib.Path) -> dict[str, Issues]:
    """Return the saved issues by crash ID. A missing or damaged file counts as empty."""
    try:
        return {
            crash: {repository: Issue(**issue) for repository, issue in issues.items()}
            for crash, issues in json.loads(file.read_bytes()).items()
        }
    except (OSError, ValueError, TypeError, AttributeError):
        return {}
