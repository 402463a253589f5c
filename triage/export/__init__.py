"""Exports crashes as stand-alone tests, JSON, SARIF, JUnit XML and Markdown."""
