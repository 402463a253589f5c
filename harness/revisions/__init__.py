"""Compares the working tree with other revisions, for the gate, `fuzz diff` and bisecting."""
