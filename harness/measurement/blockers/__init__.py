"""Finds where the search is stuck, from line coverage and the syntax trees of the subject."""
