"""Stores the corpus between runs, as packs in a remote (a folder or an S3 bucket)."""
