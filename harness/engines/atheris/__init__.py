"""The atheris engine."""
