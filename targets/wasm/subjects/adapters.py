"""The adapters, which return each subject as a `WasmEngine`."""

from __future__ import annotations

from fuzzfarm.targets.wasm.reference.contract import CheckedLoader
from fuzzfarm.targets.wasm.subjects.pywasm_engine import Pywasm
from fuzzfarm.targets.wasm.subjects.wasmtime_engine import Wasmtime


def reference() -> CheckedLoader:
    """Return the reference loader with its validator and interpreter."""
    return CheckedLoader()


def wasmtime() -> Wasmtime:
    """Return wasmtime with its default compiler."""
    return Wasmtime()


def pywasm() -> Pywasm:
    """Return pywasm, an interpreter written in Python."""
    return Pywasm()
