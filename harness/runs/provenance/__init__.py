"""Determines which sources went into the programs, servers and binaries that have run."""
