"""Sample functions, written in WebAssembly's text format and compiled when they are used."""

from __future__ import annotations

import functools
import pathlib
from typing import Final

import wasmtime

FOLDER: Final = pathlib.Path(__file__).parent


@functools.cache
def guest(name: str) -> bytes:
    """The module of `NAME.wat`, which has the fields of `_host.wat` before its own."""
    texts = ((FOLDER / f"{part}.wat").read_text(encoding="utf-8") for part in ("_host", name))
    return bytes(wasmtime.wat2wasm(f"(module {' '.join(texts)})"))
