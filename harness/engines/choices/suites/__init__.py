"""Fuzzes and replays the Hypothesis tests of a pytest suite."""
