"""Describes a failure of the user's node as a few steps of a simulation, and as a short test."""
