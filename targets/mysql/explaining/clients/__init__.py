"""Assesses the failures of client libraries, and writes those of PyMySQL as calls."""
