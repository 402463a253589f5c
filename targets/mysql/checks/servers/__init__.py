"""The in-memory servers to which the checks connect a client."""
