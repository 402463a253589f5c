"""Failures read back from text: tracebacks and native stacks, however a log or a tool told them."""
