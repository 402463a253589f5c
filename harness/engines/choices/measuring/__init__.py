"""Runs a suite once, with or without guidance, for `fuzz coverage`."""
