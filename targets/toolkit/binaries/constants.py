"""Finds the strings and numbers in a native program that its input is likely to contain."""

from __future__ import annotations

import bisect
import itertools
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.toolkit.binaries.elf import RUNTIME, Elf, Symbol

_MAX_CODE_BYTES: Final = 32 << 20
_LOAD_ADDRESS: Final = re.compile(rb"[\x48\x4c]\x8d[\x05\x0d\x15\x1d\x25\x2d\x35\x3d]....", re.S)
"""The x86-64 instruction `lea REGISTER, [rip + OFFSET]`."""
_CALL_WITH_CONSTANT: Final = re.compile(rb"\xbf(?P<constant>..)\0\0.{0,12}?\xe8....", re.S)
"""The instructions `mov edi, CONSTANT` and, soon after, `call OFFSET`."""
_RELATIVE_OPERAND: Final = re.compile(rb"[\x05\x0d\x15\x1d\x25\x2d\x35\x3d](?=(....))", re.S)
"""The operand `[rip + OFFSET]` of any instruction."""
_TRACERS: Final = {"__sanitizer_cov_trace_const_cmp1": 1, "__sanitizer_cov_trace_const_cmp2": 2}
_WORD: Final = re.compile(rb"[\t\n\r!-$&-~]{2,24}(?=\0)")
"""A string without spaces or format specifiers, which messages for people have."""
_WHOLE_WORD: Final = re.compile(rb"[A-Za-z][\w.:/-]{1,23}")


def strings(elf: Elf) -> Iterator[bytes]:
    """Yield the short strings whose addresses the instrumented functions load."""
    constants, addresses = elf.section(".rodata"), elf.addresses(".rodata")
    for _, address in _references(elf, _LOAD_ADDRESS):
        if address in addresses and (word := _WORD.match(constants, address - addresses.start)):
            yield word[0]


def unterminated_strings(elf: Elf) -> Iterator[bytes]:
    """Yield the short strings that end where another constant begins, as those of Rust do."""
    constants, addresses = elf.section(".rodata"), elf.addresses(".rodata")
    loaded = {address for _, address in _references(elf, _LOAD_ADDRESS) if address in addresses}
    used = sorted(loaded.union(it for _, it in elf.pointers() if it in addresses))
    for start, end in itertools.pairwise(used):
        if start in loaded:
            text = constants[start - addresses.start : end - addresses.start]
            if _WHOLE_WORD.fullmatch(text):
                yield text


def listed_strings(elf: Elf) -> Iterator[bytes]:
    """Yield the short strings that variables point to, such as the names in a table of commands."""
    constants, addresses = elf.section(".rodata"), elf.addresses(".rodata")
    starts = [symbol.address for symbol in elf.symbols]
    for location, address in elf.pointers():
        if address in addresses and (word := _WORD.match(constants, address - addresses.start)):
            owner = elf.symbols[bisect.bisect(starts, location) - 1] if starts else None
            # Unnamed data hold the file and variable names that sanitizers report.
            if owner is None or (
                0 <= location - owner.address < owner.size and not RUNTIME.match(owner.name)
            ):
                yield word[0]


def all_strings(elf: Elf) -> list[bytes]:
    """Return all short strings among the constants, whichever code uses them."""
    return list(filter(_WHOLE_WORD.fullmatch, elf.section(".rodata").split(b"\0")))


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
        if not RUNTIME.match(symbol.name) and _is_instrumented(elf, symbol, code):
            for found in pattern.finditer(code, start, start + symbol.size):
                offset = int.from_bytes(found[0][-4:], "little", signed=True)
                yield found, base + found.end() + offset


def _is_instrumented(elf: Elf, function: Symbol, code: bytes) -> bool:
    """Return whether a function is instrumented, or True if the file does not show that."""
    if elf.instrumented:
        return function.address in elf.instrumented
    guards, base = elf.addresses("__sancov_guards"), elf.addresses(".text").start
    start = function.address - base
    return not guards or any(
        base + found.end(1) + int.from_bytes(found[1], "little", signed=True) in guards
        for found in _RELATIVE_OPERAND.finditer(code, start, start + min(function.size, 512))
    )
