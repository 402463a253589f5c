"""A plug-in of pytest: tests that import the farm's rooms by their old names go on doing so."""

from __future__ import annotations

from fuzzfarm.targets.support import old_names

old_names.serve()  # before any conftest.py is imported
