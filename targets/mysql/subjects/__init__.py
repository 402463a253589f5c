"""Connects the user's code and the reference to the checks."""
