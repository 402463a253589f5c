"""Minimizes the input of a crash without turning it into a different crash."""
