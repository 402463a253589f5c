"""Describes a failure of the user's store as a few calls, and as a short test."""
