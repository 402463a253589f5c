"""The adapters for private names of other libraries. No other module may use such a name."""
