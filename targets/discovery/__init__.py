"""Finds targets, resolves selections, and checks requirements and the target contract."""
