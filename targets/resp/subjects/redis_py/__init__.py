"""The adapters for redis-py, and the checks of its complete clients."""
