"""The result of examining a dangerous call, which is called a sink."""

from __future__ import annotations

from typing import NamedTuple


class DangerousCall(NamedTuple):
    """One call that would be dangerous if the input controlled it."""

    text: str | bytes
    """The command, source code or path that the call receives."""
    canaries: tuple[bytes, ...]
    """The canaries to try in the input that reached the call."""
    proof: tuple[str, str] | None = None
    """The kind of injection and a description of it, if the call interprets a canary.

    The kind is part of the crash ID.
    """
    is_suspect: bool = False
    """Whether the input seems to control the call in another way, which may do harm."""
