"""Processes that tests start begin quickly: with kept code, and without foreign plugins.

Where Python is told to leave no bytecode, each of them would compile all that it imports. The
plugins that subjects and tools bring along double the start of pytest, and of every program that
imports Hypothesis. A pytest plugin, named in pyproject.toml before any that imports Hypothesis.
"""

from __future__ import annotations

import os
import sys

from fuzzfarm.harness.instrumentation import code_cache

FEW_PLUGINS = {
    "PYTEST_ADDOPTS": "-p no:faker -p no:valkey -p no:detangle -p no:schemathesis",
    "HYPOTHESIS_NO_PLUGINS": "1",
}
"""Environment variables with which pytest and Hypothesis leave those plugins out."""


def _keep_code() -> None:
    """Have this process and its children leave their code in the farm's folder for it."""
    place = code_cache.folder()
    if sys.dont_write_bytecode and place is not None:
        sys.pycache_prefix = sys.pycache_prefix or str(place / "bytecode")
        sys.dont_write_bytecode = False
        code_cache.folder.cache_clear()  # it is the prefix from now on, as for the children
        os.environ["PYTHONPYCACHEPREFIX"] = sys.pycache_prefix
        os.environ.pop("PYTHONDONTWRITEBYTECODE", None)


_keep_code()
for name, value in FEW_PLUGINS.items():
    os.environ.setdefault(name, value)
