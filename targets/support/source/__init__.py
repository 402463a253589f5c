"""Reads Python source code without importing it."""
