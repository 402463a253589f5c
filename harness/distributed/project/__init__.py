"""Sends a project to the nodes, and prepares it there. See docs/reference/distributed.md."""
