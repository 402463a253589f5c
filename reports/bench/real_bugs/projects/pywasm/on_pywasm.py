"""Connects the package to the target `wasm`."""

import io

from pywasm import ModuleDesc


def load(data: bytes):
    """Decode a module. The package rejects malformed input with assertions."""
    try:
        return ModuleDesc.from_reader(io.BytesIO(data))
    except AssertionError:
        return None
