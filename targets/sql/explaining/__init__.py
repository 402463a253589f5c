"""Explains the failures of `sql` as calls to the normalizer."""
