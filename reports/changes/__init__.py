"""Determines what changed in each night. The page and all summaries only lay out the result."""
