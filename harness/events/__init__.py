"""The events of a run, and the log that stores them."""
