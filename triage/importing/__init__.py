"""Imports crashes from state directories, CI artifacts, exports and other fuzzers' crash files."""
