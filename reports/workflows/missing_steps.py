"""Names the commands that a project still has to run, so that its workflow tests its subjects."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.support.home import Home, default_root
from fuzzfarm.targets.discovery import default_subjects, patterns, saved_subjects
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.pyfunction.suggesting import packages, subjects
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError


def lines() -> Iterator[str]:
    """Yield a command for each subject that is not saved, or is saved without its contract."""
    # Code that the user has not chosen is offered only if it runs in isolation.
    fitting = [] if permissions.lifted_isolation() else subjects.fits(packages.sources_of(None))
    unsaved = [
        f"{fit.target}@{saved_subjects.as_setting(fit.code, user_code.project_root())}"
        for fit in subjects.unsaved([*_already_run(), *fitting])
        if not saved_subjects.is_rejected(fit.code)
    ]
    if unsaved:
        yield "these subjects are not in pyproject.toml yet; to test them in CI, run:"
        yield from (f"  {default_subjects.save_command(text)}" for text in dict.fromkeys(unsaved))
    incomplete = [
        target
        for target, entries in default_subjects.entries().items()
        if any(
            entry.is_code and saved_subjects.SHAPE not in entry.declarations for entry in entries
        )
    ]
    if incomplete:
        yield "to save the shape of your subjects and the features that hold, run:"
        yield from (f"  {default_subjects.save_command(target)}" for target in incomplete)


def _already_run() -> list[subjects.Fit]:
    registry = discover()
    found = []
    for job in history_files.read_all(Home(default_root())):
        with contextlib.suppress(FarmError):  # the code may have been removed since
            if patterns.is_code(job) and select([job], registry):
                pattern = patterns.parse(job)
                found.append(subjects.Fit(pattern.target, pattern.argument))
    return found
