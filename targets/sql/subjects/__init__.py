"""Connects a normalizer to the checks."""
