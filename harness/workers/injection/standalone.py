"""Runs one call under the injection detectors outside a worker. Exported tests copy this code."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from fuzzfarm.harness.workers.injection.paths import Paths
from fuzzfarm.harness.workers.injection.watch import Detectors, DetectorSettings


def detecting(
    function: Callable[..., object], kinds: tuple[str, ...], roots: tuple[str, ...] = ()
) -> Callable[..., None]:
    """Return a function that calls `function`, and raises an AssertionError for an injection.

    Its arguments are the input. Relative roots are taken from the working directory.
    """

    def call(*arguments: Any) -> None:
        watch = Detectors(DetectorSettings(kinds, Paths(roots, str), (), False, 0), [])
        try:
            watch.run_test(lambda: function(*arguments), lambda: arguments)
        finally:
            watch.close()

    return call
