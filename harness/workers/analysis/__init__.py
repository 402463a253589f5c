"""Runs stored inputs to explain them: their lines, their near misses and their calls."""
