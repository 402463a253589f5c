"""The check `jobs`, a state machine that compares a scheduler on a virtual clock with a model."""
