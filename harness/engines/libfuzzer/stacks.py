"""Stacks without symbols: where their addresses lie, and which part identifies a failure."""

from __future__ import annotations

import bisect
import collections
import re
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.harness.failures.native.frame_lines import CodeAddress, unsymbolized
from fuzzfarm.targets.toolkit.binaries.elf import RUNTIME, Elf

_SYSTEM: Final = re.compile(
    r"/lib(?:c|m|pthread|gcc_s|stdc\+\+|c\+\+\w*|clang_rt\..*)\.so[.\d]*$|/ld-linux|^/proc/self/fd/"
)
_OWN_FRAMES: Final = 3
"""The number of innermost frames of the code under test that distinguish two failures."""


class Modules:
    """The addresses at which one process has loaded its binary and libraries."""

    def __init__(self, binary: str) -> None:
        self._binary = binary
        self._ranges: set[tuple[int, int, int, str]] = set()

    def __bool__(self) -> bool:
        """Return whether the preloaded library has reported them, at the first execution."""
        return bool(self._ranges)

    def add(self, name: str, *addresses: int) -> None:
        """Record the start, the end and the base of a module's code. The binary has no name."""
        start, end, base = addresses
        self._ranges.add((start, end, base, name or self._binary))

    def locate(self, stack: Iterable[int]) -> list[CodeAddress]:
        """Return the locations of the addresses that lie in a known module."""
        return [
            CodeAddress(name, address - base)
            for address in stack
            for start, end, base, name in self._ranges
            if start <= address < end
        ]


class Functions:
    """The functions of a binary, by address."""

    def __init__(self, path: str, elf: Elf) -> None:
        self._path, self._elf = path, elf
        self.are_unnamed = not elf.addresses(".symtab") and not elf.section(".gnu_debuglink")
        self._depths: dict[tuple[CodeAddress, ...], int] = {}
        """The length that a key needs, for each one that has turned out to be too short."""

    def names_at(self, offset: int) -> list[str]:
        """Return the mangled names of the function that contains an offset."""
        symbols = self._elf.symbols or self._elf.unnamed_functions
        end = bisect.bisect_right(symbols, offset, key=lambda symbol: symbol.address)
        aliases = symbols[max(end - 4, 0) : end]
        return [it.name for it in aliases if offset < it.address + it.size]

    def is_own(self, location: CodeAddress) -> bool:
        """Return whether a location is known to be in the code under test."""
        if location.module != self._path:
            return not _SYSTEM.search(location.module)
        names = self.names_at(location.offset)
        return bool(names) and not any(map(RUNTIME.match, names))

    def key(self, stack: Sequence[CodeAddress], *, is_overflow: bool) -> tuple[CodeAddress, ...]:
        """Return the part of a stack that is the same whenever one failure repeats.

        Failures with different keys may still get the same crash ID.
        """
        if is_overflow:
            return tuple(sorted(it for it, n in collections.Counter(stack).items() if n > 2))
        own = [index for index, location in enumerate(stack) if self.is_own(location)]
        key = tuple(stack[: own[_OWN_FRAMES - 1] + 1] if len(own) >= _OWN_FRAMES else stack)
        while key in self._depths and len(key) < len(stack):
            key = tuple(stack[: self._depths[key]])
        return key

    def deepen(self, stack: Sequence[CodeAddress], depth: int) -> bool:
        """Make the keys of stacks like this one `depth` frames long. Return whether they grow."""
        key = self.key(stack, is_overflow=False)
        if depth > len(key):
            self._depths[key] = depth
        return depth > len(key)


def first_stack(report: str) -> list[CodeAddress]:
    """Return the first stack in a report."""
    stack: list[CodeAddress] = []
    for number, location in unsymbolized(report):
        if stack and number == 0:
            break
        stack.append(location)
    return stack
