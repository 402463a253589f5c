"""Edits the user's TOML files, and leaves every other byte of them as it is."""
