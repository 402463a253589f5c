"""Starts and watches the servers that checks talk to; see docs/reference/configuration.md."""
