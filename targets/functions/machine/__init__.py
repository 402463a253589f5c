"""The check `machine`, which deploys, changes and calls functions and compares them with a
model."""
