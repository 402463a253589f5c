"""Detects input that reaches a shell, `eval`, unpickling or a path outside its root."""
