"""The deterministic check of a code change: finds the affected targets and reports the result."""
