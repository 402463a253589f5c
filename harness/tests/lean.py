"""Processes that tests start leave out the plugins that subjects and tools bring along.

Those double the start of pytest, and of every program that imports Hypothesis. A pytest plugin,
named in pyproject.toml before any that imports Hypothesis.
"""

from __future__ import annotations

import os

FEW_PLUGINS = {
    "PYTEST_ADDOPTS": "-p no:faker -p no:valkey -p no:detangle",
    "HYPOTHESIS_NO_PLUGINS": "1",
}
"""Environment variables that say so."""

for name, value in FEW_PLUGINS.items():
    os.environ.setdefault(name, value)
