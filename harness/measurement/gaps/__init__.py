"""Finds what fuzzing and properties leave untested, for coverage reports and briefs."""
