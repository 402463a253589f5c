"""Finds the stored measurements that a change of the code has made stale."""

from __future__ import annotations

import contextlib
import pathlib
import sys
import zlib

from fuzzfarm.harness.workers.instrumentation import feature_keys, variants
from fuzzfarm.harness.workers.protocol.feature_files import FeatureFile, Staleness


def loaded_files() -> dict[str, int]:
    """Return a digest of the source of each module of the subject that has been imported."""
    return {name: module.digest for name, module in [*variants.sources.items()]}


def mark_changes(stored: FeatureFile, code: str) -> None:
    """Set the staleness of the inputs, and remove the features of functions that have changed.

    Any change makes every input stale, because a constant or a dependency can affect them all.
    """
    current = {name: _digest_of(name, before) for name, before in stored.files.items()}
    names = [name for name in current if current[name] != stored.files[name]]
    if stored.code == code and not names:
        return
    stored.files = current
    stored.code = code
    changed = {*map(feature_keys.module_id, names), feature_keys.FOREIGN}
    modules = (variants.sources[name] for name in names if name in variants.sources)
    surviving = {function.key for module in modules for function in module.functions}

    def is_gone(key: int) -> bool:
        if feature_keys.is_value(key) or feature_keys.module_of(key) not in changed:
            return False
        return feature_keys.function_of(key) not in surviving

    for measured in stored.inputs:
        gone = [*filter(is_gone, measured.features)]
        for key in gone:
            del measured.features[key]
        if any(feature_keys.module_of(key) != feature_keys.FOREIGN for key in gone):
            staleness = Staleness.COVERS_CHANGED_FUNCTION
        elif measured.modules & changed:
            staleness = Staleness.RUNS_CHANGED_FILE
        else:
            staleness = Staleness.OTHER_CHANGE
        measured.staleness = max(measured.staleness, staleness)


def _digest_of(module: str, default: int) -> int:
    """Return the digest of a module's source, without importing one that the subject has not."""
    if module in variants.sources:
        return variants.sources[module].digest
    top, *inner = module.split(".")
    candidates = [pathlib.Path(folder, top, *inner) for folder in sys.path]
    if top in variants.sources:
        candidates = [pathlib.Path(variants.sources[top].path).parent.joinpath(*inner)]
    for candidate in candidates:
        for file in (candidate / "__init__.py", pathlib.Path(f"{candidate}.py")):
            with contextlib.suppress(OSError, ValueError):
                return zlib.crc32(file.read_bytes())
    return default
