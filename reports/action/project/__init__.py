"""Finds or creates the environment in which the action runs the project's code."""
