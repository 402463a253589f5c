"""Checks the prerequisites of a run, for the project or for everything that the farm can do."""
