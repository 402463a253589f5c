"""Reads coverage from a server that was built with instrumentation."""
