"""Calls a package's code with bytes, as a plain harness does. It uses no adapter and no check."""

from __future__ import annotations

import asyncio
import io
import pathlib
import pkgutil
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.reports.bench.subjects import histories
from fuzzfarm.reports.bench.subjects.catalog import Driver, Package

FILES: Final = (
    "a.txt", "a.txt.gz", "b.gz", "a b.txt", ".hidden", "index.html", "d/b.txt", "d/index.html",
    "../secret", "../www-private/secret",
)  # fmt: skip
"""The files of a resolver's site, relative to its root."""
VALUES: Final = 4
"""The number of values that are requested from a stream."""
SPLIT_BYTES: Final = 64
"""The size up to which a stream is also sent byte by byte."""
Drive = Callable[[bytes], Iterator[object]]


def make_site(folder: pathlib.Path) -> pathlib.Path:
    """Create the files of a resolver's site in a folder, and return its root."""
    root = folder / "www"
    for name in FILES:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(name, "utf-8")
    return root


def load(package: Package, root: str) -> Drive:
    """Import the code, and return a function that yields its results for an input."""
    if package.calls:
        return histories.load(package)
    code = pkgutil.resolve_name(package.code)
    owner: Any = None
    if package.driver in (Driver.STREAM, Driver.ASYNCIO):
        owner = pkgutil.resolve_name(package.code.rpartition(".")[0])
    loop = asyncio.new_event_loop()

    def drive(data: bytes) -> Iterator[object]:
        match package.driver:
            case Driver.BYTES:
                yield code(data)
            case Driver.TEXT:
                yield code(data.decode(errors="replace"))
            case Driver.PATH:
                yield code(root, data.decode(errors="replace"))
            case Driver.FEED:
                yield from _fed(code, package.getter, data)
            case Driver.STREAM:
                reader = owner(_Stream(data))
                yield from (code(reader) for _ in range(VALUES))
            case Driver.ASYNCIO:
                stream = asyncio.StreamReader(loop=loop)
                stream.feed_data(data)
                stream.feed_eof()
                reader = owner(stream, None)
                yield from (loop.run_until_complete(code(reader)) for _ in range(VALUES))

    return drive


class _Stream(io.BytesIO):
    """A file that also serves as a socket, which receives a few bytes at a time."""

    def recv(self, size: int) -> bytes:
        return self.read(min(size, 1 + self.tell() % 7))


def _fed(kind: Any, getter: str, data: bytes) -> Iterator[object]:
    parser = kind()
    parser.feed(data)
    for _ in range(VALUES):
        yield getattr(parser, getter)()
    parser = kind()
    for byte in data if len(data) <= SPLIT_BYTES else ():
        parser.feed(bytes([byte]))
        yield getattr(parser, getter)()
