"""Exports crashes as tests, JSON, SARIF, JUnit XML and Markdown."""
