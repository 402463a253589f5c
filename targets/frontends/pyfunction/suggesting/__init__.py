"""Finds the code of a package that is worth fuzzing. Only `confirming` calls any of it."""
