"""The features that a run tries on the user's runtime."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.functions.subjects.code import OwnRuntime
from fuzzfarm.targets.kit.trials import Trial, Trials


def _features(subject: OwnRuntime) -> Iterator[Trial]:
    if subject.code.has_threads:
        yield Trial("concurrent", True, ("concurrent",))


TRIALS: Final = Trials(_features)
