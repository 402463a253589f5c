"""Notices that a worker's resources grow with its executions, and finds the allocation."""
