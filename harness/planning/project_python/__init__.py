"""Runs a command in the project's interpreter when the farm is installed as a separate tool."""
