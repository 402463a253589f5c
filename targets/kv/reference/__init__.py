"""The reference key-value server: strings and hashes with expiry, tenants, limits and
compression."""
