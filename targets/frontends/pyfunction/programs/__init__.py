"""Programs: short lists of calls that are stored, run, and printed as plain Python."""
