"""Reads the source code of stack frames in languages other than Python."""
