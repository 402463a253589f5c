"""Writes commands and replies as a reader of a finding expects them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.mysql.reference.results import ResultSet, Row, ServerError
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.transcript import COMMANDS, Answer, Entry

MOST_ROWS: Final = 5
MOST_CELLS: Final = 4
MOST_CHARACTERS: Final = 40
_REPEATS: Final = re.compile(r"(.)\1{40,}")


def of_command(entry: Entry) -> str:
    """Return a query as SQL, and any other command by its name."""
    kind, rest = entry.command[:1], entry.command[1:]
    text = _REPEATS.sub(r"\1\1\1…", rest.decode("utf-8", "replace")).replace("\n", "\\n")
    if entry.size_bytes > len(entry.command):
        text += f" ({entry.size_bytes - 1:,} bytes)"
    if kind == wire.QUERY:
        return text or "(an empty query)"
    if kind in (wire.PREPARE, wire.USE):
        return f"{COMMANDS[kind]} {text}"
    number = f" {int.from_bytes(rest[:4], 'little')}" if rest else ""
    return COMMANDS[kind] + number


def of_outcome(outcome: Answer | Exception | str | None) -> str:
    """Return a reply, or the way in which it failed to arrive."""
    match outcome:
        case Answer():
            errors = [of_outcome(outcome.error)] if outcome.error else []
            return ", then ".join([*map(_of_result, outcome.results), *errors])
        case ServerError():
            return f"ERROR {outcome.code}: {outcome.text}"
        case ConnectionError():
            return "(the connection is lost)"
        case Exception():
            return f"(a malformed reply: {outcome})"
    return outcome or ""


def of_rows(rows: Sequence[Row]) -> str:
    """Return the first rows, each with its first cells."""
    texts = [f"({_listed([*map(of_cell, row)], MOST_CELLS)})" for row in rows]
    return _listed(texts, MOST_ROWS) or "no rows"


def of_cell(cell: bytes | None) -> str:
    """Return a value as an SQL literal, or only its size if it is long."""
    if cell is None:
        return "NULL"
    if len(cell) > 4 * MOST_CHARACTERS:
        return f"{len(cell):,} bytes"
    text = cell.decode("utf-8", "replace")
    if "\0" in text or "\ufffd" in text:  # such as a number in the binary protocol
        return f"x'{cell[: MOST_CHARACTERS // 2].hex()}'"
    if re.fullmatch(r"-?[0-9.]+", text):
        return text
    return repr(text if len(text) <= MOST_CHARACTERS else f"{text[:MOST_CHARACTERS]}…")


def _of_result(result: ResultSet) -> str:
    if result.fields:
        return of_rows(result.rows)
    return f"OK, {result.affected} affected" if result.affected else "OK"


def _listed(texts: Sequence[str], most: int) -> str:
    return ", ".join([*texts[:most], "…"] if len(texts) > most else texts)
