"""The Engine interface, its registry, and one package for each engine."""
