"""A pytest plugin that makes child processes start faster, with cached bytecode and few plugins.

Without a bytecode cache, each child would compile everything that it imports. The plugins of
subjects and tools double the start time of pytest, and of every program that imports Hypothesis.
pyproject.toml names this plugin before any that imports Hypothesis.
"""

from __future__ import annotations

import os
import sys

from fuzzfarm.harness.workers.instrumentation import code_cache

NEVER_NEEDED = "-p no:faker -p no:valkey -p no:detangle -p no:schemathesis"
FEW_PLUGINS = {
    "PYTEST_ADDOPTS": f"{NEVER_NEEDED} -p no:anyio -p no:fakefs",
    "HYPOTHESIS_NO_PLUGINS": "1",
    "FUZZ_NO_PROGRESS": "1",
    "FUZZ_DEADLINE_FACTOR": os.environ.get("FUZZ_DEADLINE_FACTOR", "3"),
}
"""Environment variables with which pytest and Hypothesis leave those plugins out.

The last two keep the speed of the machine from deciding a test: they remove the progress lines, and
extend the farm's deadlines. A module scales its deadlines when it is imported, so neither this
plugin nor an earlier one may import such a module.
"""


def _keep_code() -> None:
    """Make this process and its children cache their bytecode in fuzzfarm's cache folder."""
    place = code_cache.folder()
    if sys.dont_write_bytecode and place is not None:
        sys.pycache_prefix = sys.pycache_prefix or str(place / "bytecode")
        sys.dont_write_bytecode = False
        code_cache.folder.cache_clear()  # the prefix applies from now on, as in the children
        code_cache.portable_folder.cache_clear()
        os.environ["PYTHONPYCACHEPREFIX"] = sys.pycache_prefix
        os.environ.pop("PYTHONDONTWRITEBYTECODE", None)


_keep_code()
for name, value in FEW_PLUGINS.items():
    os.environ.setdefault(name, value)
