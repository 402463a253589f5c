"""Reads native programs without running them."""
