"""Reports names in a subject's `instrument` that match no module, each with a close match."""

from __future__ import annotations

import sys
from collections.abc import Sequence

from fuzzfarm.harness.workers.instrumentation import omissions


def report(names: Sequence[str], *, alternatives: bool) -> None:
    """Report the names that cannot be imported, without importing anything.

    With `alternatives`, the names may be those of several releases, and one match is enough.
    """
    if alternatives and any(name in sys.modules for name in names):
        return
    missing = {name: fix for name in names if (fix := _fix(name)) is not None}
    if alternatives and len(missing) < len(names):
        return
    for name, fix in missing.items():
        omissions.report("module", [name], f"no importable module has this name; {fix}")


def _fix(name: str) -> str | None:
    """Return advice on correcting a module name, or None if the module exists."""
    if name in sys.modules:
        return None
    parent = ""
    folders: list[str] | None = None
    for part in name.split("."):
        current = f"{parent}.{part}" if parent else part
        below = _folders(current, folders) if part else None
        if below is None:
            match = _close_match(part, parent, folders)
            if match is None:
                return "list modules in `instrument` by the names that you would import"
            return f"did you mean {match} in `instrument`?"
        parent, folders = current, below
    return None


def _folders(name: str, folders: list[str] | None) -> list[str] | None:
    """Return the search path for a module's submodules, or None if there is no such module."""
    for finder in sys.meta_path:
        try:
            if name in sys.modules:
                return list(getattr(sys.modules[name], "__path__", ()))
            if (spec := finder.find_spec(name, folders)) is not None:
                return list(spec.submodule_search_locations or ())
        except Exception:  # a finder may need the parent to be imported; the name may be right
            return list(folders or ())
    return None


def _close_match(part: str, parent: str, folders: list[str] | None) -> str | None:
    """Return the module that is most like this part of a name, or else the package above it."""
    import difflib
    import importlib.metadata
    import pkgutil

    known = {module.name.lower(): module.name for module in pkgutil.iter_modules(folders)}
    word = part.rstrip("/").rpartition("/")[2].lower().replace("-", "_")
    if not parent:  # it may be the name of a distribution, such as PyYAML
        for module, distributions in importlib.metadata.packages_distributions().items():
            if module.isidentifier() and not module.startswith("_"):
                for distribution in distributions:
                    known.setdefault(str(distribution).lower().replace("-", "_"), module)
    for match in difflib.get_close_matches(word, known, n=1):
        return f"{parent}.{known[match]}" if parent else known[match]
    return parent or None
