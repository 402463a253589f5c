"""Confines the code under test to its own folders and to loopback; see docs/reference/sandbox.md.

Worker processes import this package, so it uses only the standard library and `targets`.
"""
