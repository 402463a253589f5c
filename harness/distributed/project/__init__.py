"""Sends a project to the nodes, and prepares it there."""
