"""Measures how nightly runs build on each other."""
