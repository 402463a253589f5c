"""Finds and removes state that is no longer needed, for `fuzz clean`."""
