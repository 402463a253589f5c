"""Untrusted text inside Markdown: it is shown as it is, and can do nothing.

In code nothing is a mention, a reference, a link, HTML or an image, if the text cannot end the
code. Elsewhere each sign that could mean something is quiet.
"""

from __future__ import annotations

import re

from fuzzfarm.targets.support.escaping import without_commands
from fuzzfarm.targets.support.masking import mask
from fuzzfarm.triage.text import safe

JOINER = "\N{WORD JOINER}"
"""Invisible; breaks a mention or a hidden comment without changing what people read."""
COMMENT_START = re.compile(r"<!(?=--)")
_SIGNS = frozenset("\\`*_[]|#~@!")


def inline(text: str) -> str:
    """One line of text that Markdown, and HTML inside it, shows as it is."""
    shown = safe(mask(text)).replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    quiet = "".join(f"\\{letter}" if letter in _SIGNS else letter for letter in shown)
    quiet = without_commands(quiet, "\\{:c}")
    return quiet.replace("://", ":\\//").replace("www.", "www\\.")  # or they become links


def code(text: str, *, cell: bool = False) -> str:
    """One line of code, with more backticks around it than in it; `cell`: of a table, which a `|`
    would end."""
    shown = COMMENT_START.sub(f"<!{JOINER}", safe(mask(text)))
    if cell:
        shown = shown.replace("|", "\\x7c")
    ticks = "`" * (_longest_run(shown) + 1)
    pad = " " if shown.startswith("`") or shown.endswith("`") or not shown else ""
    return without_commands(f"{ticks}{pad}{shown}{pad}{ticks}")


def fence(text: str, language: str = "text") -> str:
    """A block of code; the fence is longer than any run of backticks in it."""
    text = mask(text).rstrip("\r\n")
    lines = (safe(line, keep="\t") for line in re.split(r"\r\n|\r|\n", text))
    shown = COMMENT_START.sub(f"<!{JOINER}", without_commands("\n".join(lines)))
    ticks = "`" * max(3, _longest_run(shown) + 1)
    return f"{ticks}{language}\n{shown}\n{ticks}"


def _longest_run(text: str) -> int:
    return max((len(run) for run in re.findall(r"`+", text)), default=0)
