"""The part of a worker that compares programs with the base, for `fuzz diff`."""
