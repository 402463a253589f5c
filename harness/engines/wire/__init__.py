"""The wire engine."""
