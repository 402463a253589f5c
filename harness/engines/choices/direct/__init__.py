"""Direct execution: mutates ready-made values and steps, and calls the test (see README.md)."""
