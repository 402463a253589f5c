"""Masks the secrets in the lines of an event log, for any type of event."""

from __future__ import annotations

import contextlib
import json
import re
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.support.secrets import credential_fields, publishing

_WITH_OUTPUT: Final = re.compile(r'"event": "(?:Crash|DifferenceFound|SuiteTestFinished)')
"""The events that repeat output of the code under test."""
_REPRODUCERS: Final = ("input", "behind", "code", "replay", "suspicious")
_SENT: Final = ("Request: ", "Login: ", "call: ")


def without_secrets(line: str) -> str:
    """Return a line of JSON with its strings masked. A damaged line is masked as plain text."""
    values = _field_values(line)
    masker = publishing.masker_with(values)
    # `find` misses a secret that is cut off, either by an escaped ellipsis or at the end of a
    # fingerprint.
    if not masker or not (values or masker.find(line) or "\\u2026" in line or '"failures"' in line):
        return line
    try:
        record = json.loads(line)
        shown = masker.value(record) | {key: record[key] for key in ("event", "run")}
        if "failures" in record:
            shown["failures"] = [masker.text(name, cut=True) for name in record["failures"]]
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError):
        return masker.text(line)
    return line if shown == record else json.dumps(shown)


def masked_log(journal: bytes) -> bytes:
    """Return an event log without secrets; the version that wrote it may not have masked them."""
    lines = journal.decode("utf-8", "surrogateescape").split("\n")
    return "\n".join(map(without_secrets, lines)).encode("utf-8", "surrogateescape")


def _field_values(line: str) -> set[str]:
    """Return the credentials in an event's fields, other than those that the fuzzer sent first."""
    values: set[str] = set()
    if _WITH_OUTPUT.search(line) and credential_fields.may_have_fields(line):
        sent = ""
        with contextlib.suppress(ValueError, RecursionError):  # the line is damaged
            for key, text in _strings(json.loads(line)):
                if key in _REPRODUCERS or text.startswith(_SENT):
                    sent += f"{text}\n"
                else:
                    values |= publishing.field_values(text, public=sent)
    return values


def _strings(value: Any, key: str = "") -> Iterator[tuple[str, str]]:
    """Yield the strings of a JSON value with their keys, the reproducers and the notes first."""
    if isinstance(value, str):
        yield key, value
    elif isinstance(value, list):
        for item in value:
            yield from _strings(item, key)
    elif isinstance(value, dict):
        first = [name for name in (*_REPRODUCERS, "notes", "examples") if name in value]
        for name in dict.fromkeys([*first, *value]):
            if name != "findings":  # their crash was masked with the knowledge of its whole input
                yield from _strings(value[name], name)
