"""Ranks the functions of a package that are worth fuzzing, without importing or calling them."""
