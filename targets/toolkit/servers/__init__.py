"""Starts and watches the servers that checks talk to; see docs/reference/servers.md."""
