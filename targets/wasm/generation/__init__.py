"""Generates valid WebAssembly modules."""
