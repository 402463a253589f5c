"""Merges the inputs, crashes and events of all nodes into the results of one run."""
