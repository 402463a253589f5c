"""Reads the token for GitHub, and keeps it out of all output."""

from __future__ import annotations

import os
from collections.abc import Callable

from fuzzfarm.targets.support.errors import FarmError

TOKENS = ("GITHUB_TOKEN", "GH_TOKEN")
HIDDEN = "(token)"


def from_environment() -> str:
    """Return the token, or "" if there is none. Raise FarmError if it is malformed."""
    for name in TOKENS:
        token = os.environ.get(name, "").strip()
        if token:
            if not (token.isascii() and token.isprintable()) or " " in token:
                raise FarmError(
                    f"{name} is not a valid token: remove spaces and characters other than "
                    "printable ASCII"
                )
            return token
    return ""


def hider(token: str) -> Callable[[str], str]:
    """Return a function that removes the token from any text that is shown, sent or written."""
    return lambda text: text.replace(token, HIDDEN) if token else text
