"""Explains the failures of `wasm` as calls to the user's loader or to a shipped engine."""
