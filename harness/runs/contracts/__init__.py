"""Learns, shows, stores and saves the contracts of the user's subjects."""
