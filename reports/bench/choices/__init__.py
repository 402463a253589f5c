"""Compares the CPU time that the choices engine and other tools need to find known deep bugs."""
