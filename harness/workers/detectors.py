"""Creates the injection detectors that a check asks for, or that it gets by default."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fuzzfarm.harness.workers import confinement, uncaught_errors
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.toolkit.injection import KINDS
from fuzzfarm.targets.toolkit.kinds import Check, Subject

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.injection.watch import Detectors


def for_check(spec: Spec, check: Check, subject: Subject) -> Detectors | None:
    """Return the detectors of a check, or None if it has none."""
    is_implied = check.detect is None and not check.roots and subject.described is None
    if is_implied and (not check.detects_by_default or spec.package.startswith("fuzzfarm.")):
        return None
    if not (kinds := KINDS if check.detect is None else check.detect):
        return None
    from fuzzfarm.harness.workers.injection.paths import Paths
    from fuzzfarm.harness.workers.injection.watch import Detectors, DetectorSettings
    from fuzzfarm.targets.support.user_code import located

    paths = Paths((str(located(root)) for root in check.roots), confinement.original)
    settings = DetectorSettings(kinds, paths, subject.instrument, is_implied, check.max_size_bytes)
    return Detectors(settings, uncaught_errors.noted)
