"""Errors that every kind of corpus remote raises."""

from __future__ import annotations

from fuzzfarm.targets.support.errors import FarmError


class GoneError(Exception):
    """An object that was listed is not there any more: somebody merged or removed it."""


class UnreachableError(FarmError):
    """The error for a place that cannot be read or written, with the reason."""
