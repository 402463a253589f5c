"""Keeps Hypothesis from repeating slow work in each project and process."""

from __future__ import annotations

import functools
import re
import sys
from typing import Final

from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.support.libraries.hypothesis_internals import process

_OWN: Final = re.compile(
    r"fuzzfarm(\.harness.*|\.reports.*|\.triage.*"
    r"|\.targets\.(support|frontends\.(pytest|pyfunction))\..+"
    r"|\.targets(\.\w+|\.(toolkit|support|discovery|frontends)\.\w+)?)?"
)
"""A pattern for the farm's own modules. It does not match the modules inside a target's package."""


def share_unicode_tables() -> None:
    """Keep Hypothesis's Unicode tables in the user's cache, now or as soon as it is imported.

    They take seconds to build. Hypothesis keeps them next to the example database, which a suite
    shares with plain pytest, so every new checkout would build them again.
    """
    if process.has_unicode_module():
        _move_tables()
    else:  # importing Hypothesis would slow down the suites that do not use it
        sys.meta_path.insert(0, _ImportObserver())


class _ImportObserver:
    """A finder that finds nothing, and moves the tables while Hypothesis imports its modules."""

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> None:
        """Leave the import to the other finders."""
        if name.startswith("hypothesis.") and process.has_unicode_module():
            _move_tables()


@functools.cache
def _move_tables() -> None:
    if cache := user_cache.portable_folder():
        process.store_unicode_tables_in(cache / user_cache.HYPOTHESIS)


def pass_over_own_modules() -> None:
    """Stop Hypothesis from drawing constants from a checkout of the farm, as from a user's code."""
    modules = list(sys.modules.items())
    process.ignore_constants_of(module for name, module in modules if _OWN.fullmatch(name))
