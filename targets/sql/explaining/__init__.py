"""Explains the failures of `sql` as calls to the user's normalizer or to a shipped package."""
