"""Compares how fast `fuzz run --pytest` and pytest find injected bugs with a package's own
tests."""
