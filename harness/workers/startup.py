"""The first steps of each program of the farm, which speed up its imports and its exit."""

from __future__ import annotations

import atexit
import gc
import sys
from typing import Final

from fuzzfarm.harness.workers.instrumentation import code_cache

YOUNG: Final = 150_000
"""The number of new objects between two garbage collections during start-up.

It is more than a program's imports create, and those objects never become garbage.
"""
_USUAL: Final = gc.get_threshold()
_FREEZES_ALL_DICTIONARIES: Final = sys.version_info >= (3, 14)


def begin() -> None:
    """Enable the code cache and make garbage collection rare.

    Call this before any large import.
    """
    gc.set_threshold(YOUNG)
    atexit.register(gc.freeze)  # otherwise Python scans all objects several times at exit
    code_cache.keep()


def loaded() -> None:
    """Restore normal garbage collection, so that the subject uses no more memory than it would
    elsewhere.

    Objects created by imports are frozen and never scanned.
    """
    if "hypothesis" in sys.modules and _FREEZES_ALL_DICTIONARIES:
        from fuzzfarm.targets.support.libraries.hypothesis_internals import process

        # On first use, Hypothesis asks the garbage collector what refers to its random generator,
        # and warns if the referrer is frozen. Many suites turn that warning into an error.
        process.register_random_generator()
    gc.freeze()
    gc.set_threshold(*_USUAL)
    gc.enable()
