"""Decides whether a worker that has seen no coverage should have seen some."""

from __future__ import annotations

import importlib.machinery
import sys
import types

from fuzzfarm.harness.workers.instrumentation import native_counters, omissions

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


def has_only_python(packages: tuple[str, ...]) -> bool:
    """Return whether every call into these packages starts a Python frame.

    A package may export the functions of an extension module that has another name.
    """
    modules = filter(None, map(sys.modules.get, packages))
    exported = [value for module in modules for value in vars(module).values()]
    is_extension = any(
        f"{name}.".startswith(packages) and _is_native(name) for name in [*sys.modules]
    )
    return bool(packages) and not is_extension and not any(map(_is_compiled, exported))


def _is_compiled(value: object) -> bool:
    kind = type(value)
    is_named = issubclass(kind, type) or kind is types.BuiltinFunctionType
    module = str(getattr(value, "__module__", "") if is_named else kind.__module__)
    is_standard = module.partition(".")[0] in sys.stdlib_module_names
    is_foreign = module in ("ctypes", "_cffi_backend") or "cython" in kind.__name__
    return is_foreign or (not is_standard and _is_native(module))


def _is_native(name: str) -> bool:
    file = getattr(sys.modules.get(name), "__dict__", {}).get("__file__")
    return isinstance(file, str) and file.endswith(_NATIVE)
