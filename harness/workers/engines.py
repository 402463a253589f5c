"""The modules that drive checks, by the names that jobs have for them."""

from __future__ import annotations

import importlib
from typing import Any

_MODULES = {
    "atheris": "engines.atheris.worker",
    "measure": "engines.atheris.measure",
    "choices": "engines.choices.worker",
    "choices.suite": "engines.choices.suite_worker",
    "scenes": "engines.scenarios.worker",
    "wire": "engines.wire.worker",
}


def module_of(engine: str) -> Any:
    """The module of an engine: it has `main`, and `DRIVE` if it works for runs."""
    return importlib.import_module(f"fuzzfarm.harness.{_MODULES.get(engine, f'workers.{engine}')}")
