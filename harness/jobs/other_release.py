"""Provides the environment of a second release, with which a subject is compared."""

from __future__ import annotations

import dataclasses
import functools
import pathlib

from fuzzfarm.harness.home import Home, default_root
from fuzzfarm.targets.toolkit.kinds import OTHER_PYTHON, Subject


def with_other_release(subject: Subject, home: pathlib.Path | None) -> Subject:
    """Return the subject with the interpreter of `Described.other_release` in its settings.

    Build the environment if necessary. Raise MissingError if the release cannot be installed.
    """
    described = subject.described
    if described is None or not described.other_release:
        return subject
    python = _python(described.other_release, Home(home or default_root()).envs)
    described = dataclasses.replace(
        described, settings={**described.settings, OTHER_PYTHON: python}
    )
    return dataclasses.replace(subject, described=described)


@functools.cache
def _python(release: str, envs: pathlib.Path) -> str:
    from fuzzfarm.harness.jobs.environments import prepare  # requirement parsing is slow to import

    package, _, version = release.partition("==")
    return str(prepare(envs, Subject("", release, package), version).python)
