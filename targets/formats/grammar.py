"""Helpers that locate the payload of an input, which the `linear` check makes longer."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.toolkit.grammar import Grammar

# Users' targets may import `Grammar` from here instead of `fuzzfarm.targets.toolkit.grammar`.
__all__ = ["Grammar", "framed", "richest_line"]

_PUNCTUATION: Final = frozenset(b"\"\\';=*%,:/()<>[]{}")


def framed(before: bytes) -> Callable[[bytes], bytes]:
    """Return a function that prefixes a payload with `before` and a four-byte length."""
    return lambda payload: before + len(payload).to_bytes(4, "big") + payload


def richest_line(data: bytes) -> tuple[bytes, Callable[[bytes], bytes]] | None:
    """Return the line with the most kinds of punctuation, and a function that replaces that line.

    A parser processes a line only once it has ended, so the line must grow inside the input. Return
    None if no line has punctuation.
    """
    start, richest = 0, (0, 0, 0)
    for line in data.splitlines(keepends=True):
        end = start + len(line.rstrip(b"\r\n"))
        richest = max(richest, (len(set(line) & _PUNCTUATION), -start, end))
        start += len(line)
    kinds, start, end = richest[0], -richest[1], richest[2]
    if not kinds:
        return None
    return data[start:end], lambda line: data[:start] + line + data[end:]
