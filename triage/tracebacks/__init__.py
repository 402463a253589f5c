"""Parses tracebacks and native stacks from text, in the formats of many logs and tools."""
