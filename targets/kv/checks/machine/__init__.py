"""The `machine` check: a Hypothesis state machine compares a store with a model of Redis."""
