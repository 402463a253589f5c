"""Escapes untrusted text for Markdown, so that it is displayed literally.

Inside code, nothing becomes a mention, a reference, a link, HTML or an image, provided that the
text cannot end the code. Outside code, every special character is escaped.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from fuzzfarm.harness.events.events import CrashesGrouped
from fuzzfarm.targets.support.escaping import without_commands
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage.text import safe

JOINER = "\N{WORD JOINER}"
"""An invisible character that breaks up a mention or an HTML comment without changing its look."""
COMMENT_START = re.compile(r"<!(?=--)")
_SIGNS = frozenset("\\`*_[]|#~@!")
_MENTION = re.compile(r"(?:(?<![A-Za-z0-9])|\\\\[A-Za-z0-9]+)\\@")
"""An escaped `@` that is still a mention, because GitHub looks for them in the rendered text.

After a word it is none, so a selection such as `wire@mine` can be copied.
"""


def inline(text: str) -> str:
    """Return the text as one line in which Markdown and HTML are escaped."""
    shown = safe(published(text)).replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    quiet = "".join(f"\\{letter}" if letter in _SIGNS else letter for letter in shown)
    quiet = _MENTION.sub(rf"\g<0>{JOINER}", without_commands(quiet, "\\{:c}"))
    return quiet.replace("://", ":\\//").replace("www.", "www\\.")  # prevents autolinks


def code(text: str, *, cell: bool = False) -> str:
    """Return the text as inline code, delimited by more backticks than it contains in a row.

    Set `cell` inside a table, where a `|` would end the cell.
    """
    shown = COMMENT_START.sub(f"<!{JOINER}", safe(published(text)))
    if cell:
        shown = shown.replace("|", "\\x7c")
    ticks = "`" * (_longest_run(shown) + 1)
    pad = " " if shown.startswith("`") or shown.endswith("`") or not shown else ""
    return without_commands(f"{ticks}{pad}{shown}{pad}{ticks}")


def fence(text: str, language: str = "text") -> str:
    """Return the text as a code block whose fence is longer than any run of backticks in it."""
    text = published(text).rstrip("\r\n")
    lines = (safe(line, keep="\t") for line in re.split(r"\r\n|\r|\n", text))
    shown = COMMENT_START.sub(f"<!{JOINER}", without_commands("\n".join(lines)))
    ticks = "`" * max(3, _longest_run(shown) + 1)
    return f"{ticks}{language}\n{shown}\n{ticks}"


def group_items(group: CrashesGrouped, *, with_members: bool = True) -> Iterator[str]:
    """Yield the list items for a group's evidence, its suspicious lines and its other members."""
    yield from (f"- evidence: {code(sentence)}" for sentence in group.evidence)
    yield from (f"- suspicious: {code(line)}" for line in group.suspicious)
    if with_members:
        yield f"- other crashes: {', '.join(map(code, group.crashes[1:]))}"


def _longest_run(text: str) -> int:
    return max((len(run) for run in re.findall(r"`+", text)), default=0)
