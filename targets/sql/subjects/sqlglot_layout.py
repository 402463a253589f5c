"""Checks that the options of sqlglot's generator for layout and spelling keep a text's meaning."""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.targets.sql.inputs.dialects import grammar
from fuzzfarm.targets.sql.interface import Choices
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

Options = dict[str, Any]
SETTINGS: Final[tuple[Options, ...]] = (
    {"pretty": True},
    {"pretty": True, "leading_comma": True},
    {"pretty": True, "max_text_width": 1},
    {"pretty": True, "pad": 0, "indent": 0},
    {"comments": False},
    {"normalize_functions": "lower"},
    {"normalize_functions": False},
    {"normalize": True},
)
"""The settings that the bits of the option byte turn on. Inputs depend on their order."""
_NO_PROBLEM: Final = ("", "")


def drawn(choices: Choices) -> list[Options]:
    """Return the settings that the input selects, in the second of its remaining bytes."""
    mask = choices.take(2)[1:2] or b"\0"
    return [setting for bit, setting in enumerate(SETTINGS) if mask[0] >> bit & 1]


def require_same(
    sqlglot: Any, text: str, dialects: tuple[str, str], settings: list[Options]
) -> None:
    """Raise Violation if the settings change what is written for a documented statement.

    The crash key names only the settings that the difference needs.
    """
    if not settings or not _problem(sqlglot, text, dialects, settings)[0]:
        return
    if grammar(dialects[0]).match(text) is None:
        return
    for setting in settings:
        fewer = [other for other in settings if other is not setting]
        if fewer and _problem(sqlglot, text, dialects, fewer)[0]:
            settings = fewer
    problem, detail = _problem(sqlglot, text, dialects, settings)
    raise Violation(f"options: with {', '.join(sorted(_merged(settings)))}, {problem}", detail)


def _merged(settings: list[Options]) -> Options:
    return {name: value for setting in settings for name, value in setting.items()}


def _problem(
    sqlglot: Any, text: str, dialects: tuple[str, str], settings: list[Options]
) -> tuple[str, str]:
    """Return how the text differs with these settings after it is read again, and the details."""
    source, target = dialects
    try:
        trees = sqlglot.parse(text, source)
        expected = _essence(sqlglot, sqlglot.write([it.copy() for it in trees], target), target)
    except sqlglot.refused:
        return _NO_PROBLEM  # the other checks judge what happens without options
    note("options", _merged(settings))
    written, kind = "", type(trees[0]).__name__ if trees else ""
    try:
        written = sqlglot.write(trees, target, **_merged(settings))
        actual = _essence(sqlglot, written, target)
    except sqlglot.refused as error:
        return f"a {kind} cannot be read again", f"{text!r} became {written!r}: {error}"
    if expected and actual != expected:
        return f"a {kind} changes", f"{text!r} became {written!r} in {target or 'sqlglot'}"
    return _NO_PROBLEM


def _essence(sqlglot: Any, text: str, dialect: str) -> str:
    """Return a text as it is written without comments, whitespace and case.

    Return an empty string if sqlglot keeps the statement as plain text.
    """
    trees = sqlglot.parse(text, dialect)
    if any(tree.find(sqlglot.package.exp.Command) for tree in trees):
        return ""
    return "".join(sqlglot.write(trees, dialect, comments=False).split()).casefold()
