"""Compares `fuzz run` with repeated pytest and `hypothesis fuzz` on Hypothesis suites."""
