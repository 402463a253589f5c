"""The real nodes of a cluster: their processes, commands and life cycle."""
