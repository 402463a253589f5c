"""Turns on the injection detectors that a check asks for, or that it gets by default."""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING, Any, Final, TypeVar

from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers import confinement, uncaught_errors
from fuzzfarm.targets.toolkit.injection import KINDS

if TYPE_CHECKING:
    from fuzzfarm.harness.injection.watch import Watch

_Loaded = TypeVar("_Loaded", bound=Any)

current: Watch | None = None
"""The detectors of the check that this process runs, or None if it has none."""
_of_checks: Final[dict[str, Watch]] = {}


def install(spec: Spec, loaded: _Loaded) -> _Loaded:
    """Return a loaded job whose executions are watched for injection, if its check wants that."""
    check, is_named = loaded.check, loaded.subject.described is not None
    is_implied = check.detect is None and not check.roots and not is_named
    if is_implied and (not check.detects_by_default or spec.package.startswith("fuzzfarm.")):
        kinds: tuple[str, ...] = ()
    else:
        kinds = KINDS if check.detect is None else check.detect
    if not kinds:
        select(spec.check)
        return loaded
    from fuzzfarm.harness.injection.paths import Paths
    from fuzzfarm.harness.injection.watch import Settings, Watch
    from fuzzfarm.targets.support.user_code import located

    paths = Paths((str(located(root)) for root in check.roots), confinement.original)
    settings = Settings(kinds, paths, loaded.own, is_implied, check.max_size_bytes)
    watch = _of_checks[spec.check] = Watch(settings, uncaught_errors.noted)
    select(spec.check)
    if loaded.case is not None:  # the engine calls `Watch.run_test` for each test case
        return loaded
    watched: _Loaded = dataclasses.replace(loaded, run=watch.around(loaded.run))
    return watched


def select(check: str) -> None:
    """Make the detectors of a check current, in a process that may have loaded several checks."""
    global current  # noqa: PLW0603 - a process runs one check
    current = _of_checks.get(check)
