"""The `wire` check: a server survives message sequences that boofuzz has mutated at the byte
level."""

from __future__ import annotations

from typing import Final

PASSWORD: Final = b"fuzzfarm"
"""The password of every private server, so that unauthenticated clients can be tested too."""
PREFIX: Final = b"fuzzfarm:9999999:"
"""The prefix of all keys in stored inputs.

On a user's server, the worker's own prefix replaces it. Both have the same length, so the
replacement does not invalidate the lengths in frames.
"""
