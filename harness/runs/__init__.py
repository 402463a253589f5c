"""Executes a planned run: worker slots, the supervisor, and the result of each job."""
