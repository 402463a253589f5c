"""Redacts secrets from text, whether they are whole or partial, and plain or encoded."""

from __future__ import annotations

import base64
import json
import re
import string
import urllib.parse
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.targets.toolkit import faults

MARK: Final = "***REDACTED***"
PIECE: Final = 8
"""The length in characters of the shortest part of a secret that is redacted."""
_SENSITIVE: Final = re.compile("API_KEY|SECRET|PASSWORD|TOKEN", re.IGNORECASE)
_FOLDED: Final = str.maketrans(string.ascii_uppercase + "-_", string.ascii_lowercase + "+/")
"""A translation table that unifies both cases of hex and both alphabets of base64."""


class Redactor:
    """A filter for the current and past secrets of all functions.

    It is shared because one function may log a secret that another has stored.
    """

    def __init__(self) -> None:
        self._pieces: set[str] = set()

    def learn(self, environment: Mapping[str, str]) -> None:
        """Add the secrets among these variables to those that are redacted."""
        for form in _forms(environment):
            step = PIECE if faults.on("pieces-leak") else 1
            starts = (*range(0, len(form) - PIECE, step), max(len(form) - PIECE, 0))
            self._pieces.update(form[at : at + PIECE] for at in starts)

    def clean(self, text: str, own: Mapping[str, str]) -> str:
        """Return `text` with `MARK` in place of each run of secret characters.

        Secrets shorter than `PIECE` are redacted only if they are among the variables `own`. In the
        output of other functions, they are likely to be ordinary words.
        """
        folded, hidden = text.translate(_FOLDED), bytearray(len(text))
        for at in range(len(text) - PIECE + 1 if self._pieces else 0):
            if folded[at : at + PIECE] in self._pieces:
                hidden[at : at + PIECE] = b"\1" * PIECE
        for form in _forms({key: value for key, value in own.items() if len(value) < PIECE}):
            for found in re.finditer(re.escape(form), folded):
                hidden[found.start() : found.end()] = b"\1" * len(form)
        runs = re.finditer(b"(\1+)|\0+", hidden)
        return "".join(MARK if run[1] else text[run.start() : run.end()] for run in runs)


def _forms(environment: Mapping[str, str]) -> Iterator[str]:
    """Yield the common encodings of the secrets among these variables."""
    for key, value in environment.items():
        if _SENSITIVE.search(key) and value:
            data = value.encode("utf-8", "replace")
            forms = [value, data.hex(), json.dumps(value)[1:-1]]
            forms += [json.dumps(value, ensure_ascii=False)[1:-1], urllib.parse.quote_plus(data)]
            forms += [urllib.parse.quote(data, safe) for safe in ("", "/")]
            for shift in range(1 if faults.on("base64-shifted") else 3):
                # The characters at both ends depend on the bytes around the secret, so they are
                # cut.
                whole = base64.b64encode(bytes(shift) + data).decode()
                forms.append(whole[(0, 2, 3)[shift] : (shift + len(data)) * 4 // 3])
            yield from (form.translate(_FOLDED) for form in forms)
