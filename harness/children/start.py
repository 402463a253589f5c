"""The first steps of each program of the farm, which make its imports and its end cheap."""

from __future__ import annotations

import atexit
import gc
from typing import Final

from fuzzfarm.harness.children import bytecode

YOUNG: Final = 50_000
"""New objects between two collections of garbage: about as many as a program's imports make, which
all stay."""
_USUAL: Final = gc.get_threshold()


def begin() -> None:
    """Use kept code, and collect garbage seldom; to be called before any large import."""
    gc.set_threshold(YOUNG)
    atexit.register(gc.freeze)  # or Python looks through all objects several times before it ends
    bytecode.keep()
    from fuzzfarm.harness.children import methods

    methods.keep()


def loaded() -> None:
    """Collect garbage as usual from now on, so that the subject takes no more memory than it would
    elsewhere; what imports have made is left out."""
    gc.freeze()
    gc.set_threshold(*_USUAL)
    gc.enable()
