"""Looks for races in the user's store or scheduler, with switches that the input chooses."""
