"""Explains the failures of `resp` as calls to the parser or the client under test."""
