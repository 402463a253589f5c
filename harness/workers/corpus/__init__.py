"""A worker's share of the stored corpus, and the order in which it is taken in."""
