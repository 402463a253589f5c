"""Turns a stored crash into its `Finding`, and lays that record out as lines of text."""
