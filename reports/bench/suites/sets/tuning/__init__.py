"""The implementations of the set `tuning`."""
