"""Shared pieces of the command line: options, durations, help texts and completion."""
