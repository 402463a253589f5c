"""The adapter of the reference loader."""

from __future__ import annotations

from fuzzfarm.targets.wasm.reference.contract import CheckedLoader


def reference() -> CheckedLoader:
    """Return the reference loader with its validator and interpreter."""
    return CheckedLoader()
