"""Detects text that an HTML page failed to escape."""

from __future__ import annotations

import re
from html.parser import HTMLParser
from typing import Final

CANARY: Final = "x-canary"
"""The name of a tag and attribute that can enter a page only through the request."""
_WORTH_IT: Final = re.compile(rb"<x-canary|x-canary=|<img src=x", re.IGNORECASE)


class _Reader(HTMLParser):
    """An HTML parser that records injected tags and attributes."""

    def __init__(self) -> None:
        super().__init__()
        self.found = ""

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Record the source of the tag if it was injected."""
        if tag.startswith(CANARY) or any(CANARY in name for name, _ in attrs):
            self.found = "the request"
        elif tag == "img" and any(value == "x" for _, value in attrs):
            self.found = self.found or "a file's name"


def injected(page: bytes) -> str:
    """Return the source of injected markup ("the request" or "a file's name"), or "" for none."""
    if not _WORTH_IT.search(page):
        return ""
    reader = _Reader()
    reader.feed(page.decode("utf-8", "replace"))
    return reader.found
