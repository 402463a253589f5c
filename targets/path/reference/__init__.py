"""The target's own implementation, with the bugs that can be injected into it."""
