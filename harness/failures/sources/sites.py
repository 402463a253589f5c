"""Finds the statement of a stack frame, and reduces it to a key that survives harmless edits."""

from __future__ import annotations

import dataclasses
import hashlib
import itertools
import re
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.failures.sources import files, functions, statements
from fuzzfarm.harness.failures.sources.functions import NAME, NativeFunction
from fuzzfarm.harness.failures.sources.statements import NativeStatement
from fuzzfarm.harness.failures.statement import MAX_SHAPE, MAX_STATEMENT

MAX_CONTEXT: Final = 4
"""The number of earlier statements that may be needed to distinguish two equal ones."""
MAX_NAMESAKES: Final = 20
_KEYWORDS: Final = re.compile(
    r"if|else|for|while|switch|case|match|return|throw|new|delete|sizeof|as|await|defer|go|range"
    r"|nil|null|NULL|nullptr|None|true|false"
)
_DECLARING: Final = frozenset(("let", "mut", "var", "const"))


@dataclasses.dataclass(frozen=True, slots=True)
class SourceSite:
    """A line of a source file, with its statements and their function."""

    path: str
    text: str
    """The line as it is written."""
    statements: Sequence[NativeStatement]
    function: NativeFunction

    @property
    def key(self) -> str:
        """The statements without layout, comments and, where that suffices, variable names.

        Different statements of one function have different keys, so that no bug hides another.
        """
        all_ = [it for it in self.function.header.walk() if it.tokens]
        if not set(self.statements) <= set(all_):
            return _shortened("; ".join(map(_shape, self.statements)))
        end, count = all_.index(self.statements[-1]) + 1, len(self.statements)
        forms: list[tuple[Callable[[NativeStatement], str], int]] = [
            (_shape, count),
            (_words, count),
        ]
        forms += [(_words, count + more) for more in range(1, MAX_CONTEXT + 1)]
        for form, size in forms:
            texts = list(map(form, all_))
            own = texts[max(end - size, 0) : end]
            if sum(texts[at : at + len(own)] == own for at in range(len(texts))) == 1:
                break
        return _shortened("; ".join(own))

    def calls(self, name: re.Pattern[str]) -> bool:
        """Return whether the line calls a function whose name matches."""
        return any(
            name.fullmatch(it) for one in self.statements for it in functions.called(one.tokens)
        )

    def has_several_callers(self, caller_file: str) -> bool:
        """Return whether the function is called in two places, or from another file."""
        uses = re.findall(rf"\b{re.escape(self.function.name)}\s*\(", files.text_of(self.path))
        return len(uses) > 2 or caller_file.rpartition("/")[2] != self.path.rpartition("/")[2]


def site_of(file: str, line: int, function: str = "") -> SourceSite | None:
    """Return the site at a line of a file, or None if the source code is not on this machine.

    If `function` is given, a file that has another function there does not count.
    """
    language = statements.language_of(file)
    if line <= 0 or not language:
        return None
    paths = [file] if file.startswith("/") and files.text_of(file) else files.namesakes(file)
    for path in paths[:MAX_NAMESAKES]:
        site, is_named = _read(path, line), f"/{path}".endswith(f"/{file}")
        # An optimized Rust program may show the wrong function for the location of a panic.
        is_certain = not function or (is_named and language == statements.RUST)
        if site and (is_certain or _is_in(site, function, unless_unknown=is_named)):
            return site
    return None


def _read(path: str, line: int) -> SourceSite | None:
    text, language = files.text_of(path), statements.language_of(path)
    found = statements.at_line(text, language, line)
    if not found:
        return None
    function = functions.around(found[-1], language)
    inside = [it for it in found if it not in set(function.header.ancestors())]
    inside = [it for it in inside if function.header in it.ancestors()]
    written = text.split("\n", line)[line - 1].strip()[:MAX_STATEMENT]
    return SourceSite(path, written, inside or found[-1:], function)


def _is_in(site: SourceSite, function: str, *, unless_unknown: bool) -> bool:
    """Return whether a site may be in a function. A macro may have added a prefix to its name."""
    name = re.split(r"::|\.|->", function)[-1].lstrip("~")
    if any(name in it.tokens for it in site.statements[-1].ancestors()):
        return True
    return unless_unknown and (site.function.name in function or not NAME.fullmatch(name))


def _words(statement: NativeStatement) -> str:
    return _joined(statement.tokens)


def _shape(statement: NativeStatement) -> str:
    """Return a statement with `_` for each variable. Fields, calls and constants stay."""
    tokens = [it for it in statement.tokens if it not in _DECLARING]
    shaped = [
        "_" if _is_variable(before, token, after) else token
        for before, token, after in zip(["", *tokens], tokens, [*tokens[1:], ""], strict=False)
    ]
    # A declaration's type may have several words.
    return _joined(
        [it for it, after in itertools.pairwise([*shaped, ""]) if (it, after) != ("_", "_")]
    )


def _is_variable(before: str, token: str, after: str) -> bool:
    is_member = before in (".", "->", "::") or after in ("(", "!", "::")
    is_name = NAME.fullmatch(token) and not _KEYWORDS.fullmatch(token) and not token[0].isupper()
    return bool(is_name) and not is_member


def _joined(tokens: Sequence[str]) -> str:
    """Join tokens with spaces only between words. A formatter may add a comma before a bracket."""
    parts = []
    for token, after in itertools.pairwise([*tokens, ")"]):
        if token != "," or after not in (")", "]"):
            parts += [token, " " * bool(re.fullmatch(r"[$\w]{2}", token[-1] + after[0]))]
    return "".join(parts)


def _shortened(text: str) -> str:
    if len(text) <= MAX_SHAPE:
        return text
    return f"…{hashlib.sha256(text.encode()).hexdigest()[:8]}…{text[10 - MAX_SHAPE :]}"
