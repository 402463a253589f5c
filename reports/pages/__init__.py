"""The HTML report of a state directory, as a self-contained file or as a live page."""
