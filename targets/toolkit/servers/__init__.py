"""Starts and watches the servers that checks talk to; see docs/servers.md."""
