"""The reference runtime, with resource limits, row-level security and secret redaction."""
