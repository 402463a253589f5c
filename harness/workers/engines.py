"""The modules that drive checks, by the names that jobs have for them."""

from __future__ import annotations

import importlib
from typing import Any


def module_of(engine: str) -> Any:
    """The module of an engine: it has `main`, and `DRIVE` if it works for runs."""
    name = "choices.__main__" if engine == "choices" else engine
    return importlib.import_module(f"fuzzfarm.harness.children.{name}")
