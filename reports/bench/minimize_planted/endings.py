"""Parsers whose injected bugs are a hang, an abort, unbounded memory use and endless recursion."""

from __future__ import annotations

import os
import re

from fuzzfarm.reports.bench.minimize_planted.plant import plant


def hang(data: bytes, _subject: object) -> None:
    """Loop forever if `%WAIT` follows `[run]`."""
    section = data.find(b"[run]")
    if section >= 0 and data.find(b"%WAIT", section) >= 0:
        plant("hang")
        turns = 0
        while turns >= 0:
            turns += 1


def abort(data: bytes, _subject: object) -> None:
    """Abort if a type 7 record follows the two-byte marker. A type 9 record is a different bug."""
    mark = data.find(b"\xca\xfe")
    if mark < 0:
        return
    if b"\x00\x07\x00" in data[mark:]:
        plant("abort")
        os.abort()
    if b"\x00\x09\x00" in data:
        _refuse()


def _refuse() -> None:
    plant("abort: refuse")
    raise ValueError("type 9")


def memory(data: bytes, _subject: object) -> None:
    """Allocate memory without limit if `grow:` is followed by a number of two or more digits."""
    if re.search(rb"grow:[1-9]\d", data):
        plant("memory")
        kept = []
        while True:
            kept.append(bytearray(1 << 22))


def recursion(data: bytes, _subject: object) -> None:
    """Recurse endlessly if a used entity refers to itself, directly or through other entities."""
    found = re.findall(rb"([a-z0-9]+)=([^;\n]*);", data)
    entities = {name: re.findall(rb"&([a-z0-9]+)", value) for name, value in found}
    for used in re.findall(rb"^use ([a-z0-9]+)$", data, re.MULTILINE):
        _expand(entities, used, 0)


def _expand(entities: dict[bytes, list[bytes]], name: bytes, depth: int) -> None:
    if depth == len(entities) + 1:  # deeper than any acyclic definition can go
        plant("recursion")
    for other in entities.get(name, []):
        _expand(entities, other, depth + 1)
