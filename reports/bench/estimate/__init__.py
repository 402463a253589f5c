"""The check of the estimate: pairs of a run and its continuation."""
