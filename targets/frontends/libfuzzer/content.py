"""Distinguishes a libFuzzer binary from other files by its content."""

from __future__ import annotations

import pathlib
from typing import Final

from fuzzfarm.targets.toolkit.binaries import elf

_MARK: Final = b"ERROR: libFuzzer: deadly signal"
"""A message that every version of libFuzzer contains, even in a stripped binary."""
HOW_TO_BUILD: Final = "build it with clang -g -fsanitize=fuzzer,address"
USES_LIBAFL: Final = "uses LibAFL, but fuzzfarm can only run libFuzzer"


def is_binary(path: pathlib.Path) -> bool:
    """Return whether a file is a program that was linked with libFuzzer."""
    found = elf.read(path)
    return found is not None and found.is_program and found.mentions(_MARK)


def is_libafl(path: pathlib.Path) -> bool:
    """Return whether a file was linked with LibAFL's replacement for libFuzzer."""
    found = elf.read(path)
    return found is not None and not found.mentions(_MARK) and found.mentions(b"libafl")
