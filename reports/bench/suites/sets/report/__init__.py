"""The implementations of the set `report`."""
