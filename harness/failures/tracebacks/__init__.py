"""Parses Python tracebacks from logs, in the layouts of common tools."""
