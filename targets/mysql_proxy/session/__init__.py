"""The check `session`: clients of a proxy get what their twins get on direct connections."""
