"""Formats untrusted text for issues, so that it cannot notify users or contain hidden comments."""

from __future__ import annotations

import re

from fuzzfarm.triage import markup
from fuzzfarm.triage.markup import COMMENT_START, JOINER
from fuzzfarm.triage.text import safe

_MENTION = re.compile(r"@(?=[\w-])")
_REFERENCE = re.compile(r"(?<![\w&])#(?=\d)|\b(?<=GH)-(?=\d)", re.IGNORECASE)


def code(text: str) -> str:
    """Return the text as inline code, with each run of whitespace collapsed to one space."""
    plain = " ".join(text.split())
    return markup.code(plain) if plain else "(nothing)"


def heading(text: str, limit: int) -> str:
    """Return a one-line title of at most `limit` characters, with mentions and links disabled."""
    plain = safe(" ".join(text.split()))
    plain = _REFERENCE.sub(lambda found: f"{found[0]}{JOINER}", plain)
    plain = _MENTION.sub(f"@{JOINER}", plain)
    plain = COMMENT_START.sub(f"<!{JOINER}", plain)
    return plain if len(plain) <= limit else plain[: limit - 1].rstrip() + "…"


def details(summary: str, content: str) -> str:
    """Return a collapsible section. `summary` is not escaped, so it must be trusted text."""
    return f"<details><summary>{summary}</summary>\n\n{content}\n\n</details>"
