"""The Hypothesis tests of `fuzz bench choices`, one per module. Every tool runs the same tests."""
