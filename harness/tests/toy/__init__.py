"""A toy engine and its target, which show that an engine needs no change to the farm."""
