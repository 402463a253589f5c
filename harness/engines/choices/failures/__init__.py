"""Shrinks the failures of a test, and finds one example for each of their causes."""
