"""Sample functions (guests) in the WebAssembly text format, which are compiled on first use."""

from __future__ import annotations

import functools
import pathlib
from typing import Final

import wasmtime

FOLDER: Final = pathlib.Path(__file__).parent


@functools.cache
def guest(name: str) -> bytes:
    """Compile `NAME.wat`, preceded by the declarations in `_host.wat`, and return the module."""
    texts = ((FOLDER / f"{part}.wat").read_text(encoding="utf-8") for part in ("_host", name))
    return bytes(wasmtime.wat2wasm(f"(module {' '.join(texts)})"))
