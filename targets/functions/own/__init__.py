"""The checks of a runtime that is the user's class or program, and no HTTP server."""
