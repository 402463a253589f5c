"""Connects the package to the target `wasm`."""

from wasm_tools.api import parse_wasm_bytes


def load(data: bytes):
    """Return the package's report on a module, unless it lists an error."""
    report = parse_wasm_bytes(data)
    return None if report["errors"] else report
