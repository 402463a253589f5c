"""Describes a failure of the user's scheduler as a few calls, and as a short test."""
