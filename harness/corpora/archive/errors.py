"""Errors that every kind of corpus remote raises."""

from __future__ import annotations

from fuzzfarm.targets.support.errors import FarmError


class GoneError(Exception):
    """A listed object does not exist any more, because another writer merged or removed it."""


class NoCredentialsError(FarmError):
    """A remote needs credentials, and the environment has none."""


class UnreachableError(FarmError):
    """A remote cannot be read or written. The message gives the reason."""
