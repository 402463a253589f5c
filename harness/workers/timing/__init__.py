"""The clock and the time limit of an execution."""
