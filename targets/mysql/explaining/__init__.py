"""Turns the failures of `mysql` into calls that can be pasted, and short tests."""
