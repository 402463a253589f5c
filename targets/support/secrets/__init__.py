"""Finds the secrets that the code under test can get, and masks them in all output."""
