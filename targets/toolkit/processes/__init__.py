"""Runs, watches and ends trees of processes, whatever they are for."""
