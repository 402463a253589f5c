"""Finds the failure in a log file, and explains when its crash ID may be unreliable."""
