"""The server adapters, with one module per package."""
