"""Determines which changed sources went into the programs, servers and binaries that have run."""
