"""Check `wire` of key-value servers: what boofuzz does to a connection, and whether all is well."""

from __future__ import annotations

from typing import Final

PASSWORD: Final = b"fuzzfarm"
"""Password of every private server: clients that have not said it yet are a state of their own."""
PREFIX: Final = b"fuzzfarm:9999999:"
"""Prefix of all keys in stored dialogs. On a user's server the worker's own prefix replaces it.
Both have the same length, so the lengths in frames stay as right or wrong as they were."""
