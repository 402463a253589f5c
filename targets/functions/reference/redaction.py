"""Takes secrets out of texts: whole or in pieces, plain or encoded."""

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
"""Characters of the shortest piece that is taken out."""
_SENSITIVE: Final = re.compile("API_KEY|SECRET|PASSWORD|TOKEN", re.IGNORECASE)
_FOLDED: Final = str.maketrans(string.ascii_uppercase + "-_", string.ascii_lowercase + "+/")
"""Table that makes both cases of hex, and both alphabets of base64, one."""


class Redactor:
    """The secrets of all functions, also earlier ones: one function may log what another stored."""

    def __init__(self) -> None:
        self._pieces: set[str] = set()

    def learn(self, environment: Mapping[str, str]) -> None:
        """Know the secrets among these variables from now on."""
        for form in _forms(environment):
            step = PIECE if faults.on("pieces-leak") else 1
            starts = (*range(0, len(form) - PIECE, step), max(len(form) - PIECE, 0))
            self._pieces.update(form[at : at + PIECE] for at in starts)

    def clean(self, text: str, own: Mapping[str, str]) -> str:
        """`text` with a mark in place of each run of secrets. Those shorter than a piece count only
        among the variables `own`: elsewhere they are ordinary words."""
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
    """The ways in which the secrets among these variables are commonly written."""
    for key, value in environment.items():
        if _SENSITIVE.search(key) and value:
            data = value.encode("utf-8", "replace")
            forms = [value, data.hex(), json.dumps(value)[1:-1]]
            forms += [json.dumps(value, ensure_ascii=False)[1:-1], urllib.parse.quote_plus(data)]
            forms += [urllib.parse.quote(data, safe) for safe in ("", "/")]
            for shift in range(1 if faults.on("base64-shifted") else 3):
                # The characters at both ends depend on what stands beside the secret.
                whole = base64.b64encode(bytes(shift) + data).decode()
                forms.append(whole[(0, 2, 3)[shift] : (shift + len(data)) * 4 // 3])
            yield from (form.translate(_FOLDED) for form in forms)
