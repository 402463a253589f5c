"""Builds libFuzzer's dictionary from the user's one and the constants in the binary's code."""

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
_LOAD_ADDRESS: Final = re.compile(rb"[\x48\x4c]\x8d[\x05\x0d\x15\x1d\x25\x2d\x35\x3d]....", re.S)
"""The x86-64 instruction `lea REGISTER, [rip + OFFSET]`."""
_CALL_WITH_CONSTANT: Final = re.compile(rb"\xbf(?P<constant>..)\0\0.{0,12}?\xe8....", re.S)
"""The instructions `mov edi, CONSTANT` and, soon after, `call OFFSET`."""
_TRACERS: Final = {"__sanitizer_cov_trace_const_cmp1": 1, "__sanitizer_cov_trace_const_cmp2": 2}
_WORD: Final = re.compile(rb"[\t\n\r!-$&-~]{2,24}(?=\0)")
"""A string without spaces or format specifiers, which messages for people have."""


def dictionary(spec: Spec, binary: Binary) -> pathlib.Path | None:
    """Write the dictionary to the worker's folder and return its path, or None if it is empty."""
    words = dictionaries.read(pathlib.Path(spec.dictionary)) if spec.dictionary else []
    if not spec.plain_mutations:
        words += sorted(set(strings(binary.elf)), key=lambda word: (len(word), word))[:MAX_WORDS]
        words += sorted(set(short_constants(binary.elf)))[:MAX_WORDS]
    escaped = ("".join(map("\\x{:02x}".format, it)) for it in words if len(it) <= _LONGEST_BYTES)
    text = "".join(f'"{word}"\n' for word in escaped if word)
    path = pathlib.Path(spec.folder, "dictionary.txt")
    path.write_text(text, encoding="ascii")
    return path if text else None


def strings(elf: Elf) -> Iterator[bytes]:
    """Yield the short strings whose addresses the instrumented functions load."""
    constants, addresses = elf.section(".rodata"), elf.addresses(".rodata")
    for _, address in _references(elf, _LOAD_ADDRESS):
        if address in addresses and (word := _WORD.match(constants, address - addresses.start)):
            yield word[0]


def short_constants(elf: Elf) -> Iterator[bytes]:
    """Yield the values of one or two bytes with which the instrumented functions compare.

    libFuzzer learns only longer values from comparisons.
    """
    sizes = {it.address: _TRACERS[it.name] for it in elf.symbols if it.name in _TRACERS}
    for call, address in _references(elf, _CALL_WITH_CONSTANT):
        if address in sizes:
            yield call["constant"][: sizes[address]]


def _references(elf: Elf, pattern: re.Pattern[bytes]) -> Iterator[tuple[re.Match[bytes], int]]:
    """Yield each match in the code under test, with the address that its last bytes refer to."""
    code, base = elf.section(".text"), elf.addresses(".text").start
    for symbol in elf.symbols or elf.unnamed_functions:
        start = symbol.address - base
        if start > _MAX_CODE_BYTES:
            return
        if symbol.address in elf.instrumented and not RUNTIME.match(symbol.name):
            for found in pattern.finditer(code, start, start + symbol.size):
                offset = int.from_bytes(found[0][-4:], "little", signed=True)
                yield found, base + found.end() + offset
