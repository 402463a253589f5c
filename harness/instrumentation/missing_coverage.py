"""Decides whether a worker that has seen no coverage should have seen some."""

from __future__ import annotations

import importlib.machinery
import sys

from fuzzfarm.harness.instrumentation import native_counters, omissions

_NATIVE = tuple(importlib.machinery.EXTENSION_SUFFIXES)


def expects_coverage(instrument: tuple[str, ...]) -> bool:
    """Return whether the subject with these module prefixes should produce branch coverage.

    No coverage is expected if the subject names no module, or if its code is native without
    coverage counters or was left uninstrumented.
    """
    prefixes = tuple(f"{name}." for name in instrument)
    modules = [it for name, it in list(sys.modules.items()) if f"{name}.".startswith(prefixes)]
    if not modules:
        return bool(instrument)
    files = [vars(module).get("__file__") for module in modules if hasattr(module, "__dict__")]
    native = [file for file in files if isinstance(file, str) and file.endswith(_NATIVE)]
    is_native = not all(map(native_counters.covers, native))
    is_built_in = any(name in sys.builtin_module_names for name in instrument)
    return not (is_native or is_built_in or omissions.concern_code())
