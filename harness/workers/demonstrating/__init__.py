"""Turns a failure of a built-in target into calls to paste, a source line and a test."""
