"""The corpus of each check: its inputs, its index, its seeds and the history of its search."""
