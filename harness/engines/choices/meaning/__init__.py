"""Records what the choices of a test case mean, and runs a test on such a record."""
