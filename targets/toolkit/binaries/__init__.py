"""Builds native programs, finds their companion files, and reads them without running them."""
