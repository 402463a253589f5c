"""Measures what fuzzing covers and what it misses, for `fuzz coverage` and `fuzz suggest`."""
