"""Builds libFuzzer's dictionary from the user's one and the constants in the binary's code."""

from __future__ import annotations

import pathlib
from typing import Final

from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.toolkit import dictionaries
from fuzzfarm.targets.toolkit.binaries.constants import short_constants, strings

MAX_WORDS: Final = 300
_LONGEST_BYTES: Final = 64
"""The length of the longest word that libFuzzer accepts."""


def dictionary(spec: Spec, binary: Binary) -> pathlib.Path | None:
    """Write the dictionary to the worker's folder and return its path, or None if it is empty."""
    words = dictionaries.read(pathlib.Path(spec.dictionary)) if spec.dictionary else []
    if not spec.plain_mutations:
        words += sorted(set(strings(binary.elf)), key=lambda word: (len(word), word))[:MAX_WORDS]
        words += sorted(set(short_constants(binary.elf)))[:MAX_WORDS]
    text = dictionaries.written(word for word in words if len(word) <= _LONGEST_BYTES)
    path = pathlib.Path(spec.folder, "dictionary.txt")
    path.write_text(text, encoding="ascii")
    return path if text else None
