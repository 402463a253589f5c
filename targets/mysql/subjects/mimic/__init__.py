"""Generates client traffic for MySQL servers written in Python."""
