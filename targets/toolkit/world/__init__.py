"""The environment of servers under test: processes, clocks, networks and disks."""
