"""Adjusts Hypothesis's global state. A release that lacks a name runs without that adjustment."""

from __future__ import annotations

import contextlib
import importlib
import inspect
import pathlib
import sys
import types
from collections.abc import Iterable
from typing import Any


def register_random_generator() -> None:
    """Make Hypothesis register its random generator now instead of in the first test case."""
    entropy: Any = sys.modules.get("hypothesis.internal.entropy")
    with contextlib.suppress(AttributeError, TypeError), entropy.deterministic_PRNG():
        pass


def force_seed(seed: int) -> None:
    """Give all tests one seed, as `--hypothesis-seed` does, if Hypothesis has been imported."""
    if core := sys.modules.get("hypothesis.core"):
        vars(core)["global_force_seed"] = seed


def ignore_constants_of(modules: Iterable[object]) -> None:
    """Stop Hypothesis from drawing the constants in the source of these modules."""
    providers = sys.modules.get("hypothesis.internal.conjecture.providers")
    seen = getattr(providers, "_seen_modules", None)
    if isinstance(seen, set):
        for module in modules:
            # Hypothesis 6.140 looks for the module, and later releases for its ID.
            seen.update((module, id(module)))


def has_unicode_module() -> bool:
    """Return whether Hypothesis has been imported far enough for `store_unicode_tables_in`."""
    return hasattr(sys.modules.get("hypothesis.internal.charmap"), "storage_directory")


def store_unicode_tables_in(folder: pathlib.Path) -> None:
    """Keep the Unicode tables in a folder, without moving the example database."""
    try:
        charmap: Any = importlib.import_module("hypothesis.internal.charmap")
        usual = charmap.storage_directory
    except (ImportError, AttributeError):
        return

    def storage_directory(*names: str, **options: Any) -> Any:
        found = usual(*names, **options)
        if isinstance(found, pathlib.Path):  # older releases
            return folder.joinpath(*names)
        try:
            return type(found)(folder.joinpath(*names), home_directory=folder)
        except TypeError:
            return found

    charmap.storage_directory = storage_directory


def unicode_table_builders() -> list[types.CodeType]:
    """Return the code that builds the Unicode tables, which is slow but not a hang."""
    charmap = sys.modules.get("hypothesis.internal.charmap")
    if charmap is None:
        return []
    functions = map(inspect.unwrap, filter(callable, vars(charmap).values()))
    return [function.__code__ for function in functions if inspect.isfunction(function)]
