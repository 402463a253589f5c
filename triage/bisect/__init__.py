"""Finds the releases or commits that introduced and fixed a bug, trying few versions."""
