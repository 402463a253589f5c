"""The first steps of each program of the farm, which make its imports and its end cheap."""

from __future__ import annotations

import atexit
import gc
import sys
from typing import Final

from fuzzfarm.harness.instrumentation import code_cache

YOUNG: Final = 50_000
"""New objects between two collections of garbage: about as many as a program's imports make, which
all stay."""
_USUAL: Final = gc.get_threshold()
_FREEZES_ALL_DICTIONARIES: Final = sys.version_info >= (3, 14)


def begin() -> None:
    """Use kept code, and collect garbage seldom; to be called before any large import."""
    gc.set_threshold(YOUNG)
    atexit.register(gc.freeze)  # or Python looks through all objects several times before it ends
    code_cache.keep()
    from fuzzfarm.harness.instrumentation import dataclass_cache

    dataclass_cache.keep()


def loaded() -> None:
    """Collect garbage as usual from now on, so that the subject takes no more memory than it would
    elsewhere; what imports have made is left out."""
    entropy = sys.modules.get("hypothesis.internal.entropy")
    if entropy is not None and _FREEZES_ALL_DICTIONARIES:
        # On its first use, Hypothesis asks the collector who holds its random numbers, and warns if
        # that is frozen: an error in many suites.
        with entropy.deterministic_PRNG():
            pass
    gc.freeze()
    gc.set_threshold(*_USUAL)
    gc.enable()
