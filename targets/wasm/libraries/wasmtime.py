"""Connects wasmtime to the target `wasm`, as a loader and as a runtime."""

from __future__ import annotations

import functools
import threading

import wasmtime

MOST_TABLE_ELEMENTS = 100_000


@functools.cache
def _engine() -> wasmtime.Engine:
    config = wasmtime.Config()
    config.epoch_interruption = True
    config.parallel_compilation = False  # a process that has threads cannot be forked
    return wasmtime.Engine(config)


def load(module: bytes) -> dict[str, str]:
    """Compile a module, and return the types of the functions and globals that it exports."""
    wasmtime.Module.validate(_engine(), module)  # the compiler also takes the text format
    types = {}
    for export in wasmtime.Module(_engine(), module).exports:
        if isinstance(export.type, wasmtime.FuncType):
            types[export.name] = f"{export.type.params} -> {export.type.results}"
        elif isinstance(export.type, wasmtime.GlobalType):
            types[export.name] = str(export.type.content)
    return types


def run(module: bytes, milliseconds: int, memory_bytes: int) -> None:
    """Call the function `handler` of a module within the limits."""
    compiled = wasmtime.Module(_engine(), module)
    store = wasmtime.Store(_engine())
    store.set_limits(memory_size=memory_bytes, table_elements=MOST_TABLE_ELEMENTS)
    store.set_epoch_deadline(1)
    timer = threading.Timer(milliseconds / 1000, _engine().increment_epoch)
    timer.start()
    try:
        handler = wasmtime.Instance(store, compiled, []).exports(store)["handler"]
        assert isinstance(handler, wasmtime.Func)
        handler(store)
    finally:
        timer.cancel()
        timer.join()  # a late timer would interrupt the next module
