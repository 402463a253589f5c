"""Connects the decoder of pywasm, an interpreter in Python, to the target `wasm`."""

from __future__ import annotations

import io

import pywasm


def load(module: bytes) -> object:
    """Return the decoded module."""
    return pywasm.ModuleDesc.from_reader(io.BytesIO(module))
