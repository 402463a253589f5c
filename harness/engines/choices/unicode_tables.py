"""Makes all projects share Hypothesis's Unicode tables, which take seconds to build.

Hypothesis keeps them next to the example database, which a suite shares with plain pytest. Every
new checkout would build them again.
"""

from __future__ import annotations

import functools
import importlib
import pathlib
from typing import Any

from fuzzfarm.harness.instrumentation import code_cache


@functools.cache
def share() -> None:
    """Keep the tables in the user's cache. Do nothing if Hypothesis's internals have changed."""
    try:
        charmap: Any = importlib.import_module("hypothesis.internal.charmap")
        usual = charmap.storage_directory
    except (ImportError, AttributeError):
        return
    cache = code_cache.portable_folder()
    if cache is None:
        return
    home = cache / code_cache.HYPOTHESIS

    def storage_directory(*names: str, **options: Any) -> Any:
        found = usual(*names, **options)
        if isinstance(found, pathlib.Path):  # older releases
            return home.joinpath(*names)
        try:
            return type(found)(home.joinpath(*names), home_directory=home)
        except TypeError:
            return found

    charmap.storage_directory = storage_directory
