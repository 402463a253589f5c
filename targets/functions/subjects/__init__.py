"""The adapter through which the user's class or program is a runtime."""
