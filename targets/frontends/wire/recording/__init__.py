"""Records the traffic between a real client and a server as seeds, for `fuzz record`."""
