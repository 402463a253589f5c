"""Shortens a printed traceback to the frames that concern its reader."""

from __future__ import annotations

import re
from typing import Final

_CALLERS: Final = (
    r"fuzzfarm/(?:harness|targets/(?:frontends|toolkit|support))|_pytest|pluggy|hypothesis"
)
_LEADING: Final = re.compile(
    rf"""(?m)^(Traceback \(most recent call last\):\n)"""
    rf"""(?:  File "[^"\n]*/(?:{_CALLERS})/[^\n]*\n(?:    [^\n]*\n)*)++(?=  File ")"""
)


def from_tested_code(text: str) -> str:
    """Remove the frames that lead to the code under test, unless no others follow them."""
    return _LEADING.sub(r"\1", text)
