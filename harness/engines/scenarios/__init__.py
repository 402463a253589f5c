"""The scenarios engine."""
