"""The check `session`: a client of the proxy gets the same replies as a directly connected twin."""
