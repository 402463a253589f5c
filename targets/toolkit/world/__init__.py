"""Surroundings of servers under test: processes, clocks, networks, disks."""
