"""`fuzz diff`: finds the calls that behave differently than in an earlier version."""
