"""Fuzzing runs: scheduling jobs, confirming their crashes and reporting events."""
