"""Sends a project to the nodes, and prepares it there. See docs/distributed/project.md."""
