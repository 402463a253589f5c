"""Runs, watches and ends processes and their descendants, whatever they are for."""
