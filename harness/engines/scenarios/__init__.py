"""The scenarios engine: runs each scenario of a `Suite` check once."""
