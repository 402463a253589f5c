"""Turns a request for a run into its jobs and options."""
