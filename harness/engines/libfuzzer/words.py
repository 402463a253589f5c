"""Builds libFuzzer's dictionary from the user's one and the strings that the binary's code uses."""

from __future__ import annotations

import pathlib
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.stacks import RUNTIME
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.targets.libfuzzer.elf import Elf
from fuzzfarm.targets.toolkit import dictionaries

MAX_WORDS: Final = 300
_MAX_CODE_BYTES: Final = 32 << 20
_LONGEST_BYTES: Final = 64
"""The length of the longest word that libFuzzer accepts."""
_LOAD_ADDRESS: Final = re.compile(rb"[\x48\x4c]\x8d[\x05\x0d\x15\x1d\x25\x2d\x35\x3d](....)", re.S)
"""The x86-64 instruction `lea REGISTER, [rip + OFFSET]`."""
_WORD: Final = re.compile(rb"[\t\n\r!-$&-~]{2,24}(?=\0)")
"""A string without spaces or format specifiers, which messages for people have."""


def dictionary(spec: Spec, binary: Binary) -> pathlib.Path | None:
    """Write the dictionary to the worker's folder and return its path, or None if it is empty."""
    words = dictionaries.read(pathlib.Path(spec.dictionary)) if spec.dictionary else []
    if not spec.plain_mutations:
        words += sorted(set(strings(binary.elf)), key=lambda word: (len(word), word))[:MAX_WORDS]
    escaped = ("".join(map("\\x{:02x}".format, it)) for it in words if len(it) <= _LONGEST_BYTES)
    text = "".join(f'"{word}"\n' for word in escaped if word)
    path = pathlib.Path(spec.folder, "dictionary.txt")
    path.write_text(text, encoding="ascii")
    return path if text else None


def strings(elf: Elf) -> Iterator[bytes]:
    """Yield the short strings whose addresses the instrumented functions load."""
    code, code_start = elf.section(".text")[:_MAX_CODE_BYTES], elf.addresses(".text").start
    constants, constants_at = elf.section(".rodata"), elf.addresses(".rodata")
    for symbol in elf.symbols:
        start = symbol.address - code_start
        if symbol.address not in elf.instrumented or RUNTIME.match(symbol.name):
            continue
        for load in _LOAD_ADDRESS.finditer(code, start, start + symbol.size):
            address = code_start + load.end() + int.from_bytes(load[1], "little", signed=True)
            if address in constants_at and (
                word := _WORD.match(constants, address - constants_at.start)
            ):
                yield word[0]
