"""The Engine interface, its registry, a package for each engine, and the mutation of bytes."""
