"""Explains the failures of `path` as calls to the user's resolver."""
