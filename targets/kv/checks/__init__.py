"""The checks, each of which tests one property through the target's interface."""
