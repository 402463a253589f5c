"""The adapters, which return each subject as an `engine.Engine`."""

from __future__ import annotations

from fuzzfarm.targets.wasm.reference.loader import Loader
from fuzzfarm.targets.wasm.subjects.pywasm_engine import Pywasm
from fuzzfarm.targets.wasm.subjects.wasmtime_engine import Wasmtime


def reference() -> Loader:
    """Return the reference loader with its validator and interpreter."""
    return Loader()


def wasmtime() -> Wasmtime:
    """Return wasmtime with its default compiler."""
    return Wasmtime()


def pywasm() -> Pywasm:
    """Return pywasm, an interpreter written in Python."""
    return Pywasm()
