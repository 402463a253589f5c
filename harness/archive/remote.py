"""Place of packs between runs: a folder, or a bucket of an S3-compatible server."""

from __future__ import annotations

import os
import pathlib
import re
from collections.abc import Iterable, Mapping
from typing import Protocol

from fuzzfarm.harness.archive.bucket import SCHEME, Bucket
from fuzzfarm.harness.archive.errors import GoneError, UnreachableError
from fuzzfarm.harness.home import write_atomic
from fuzzfarm.targets.support.errors import FarmError

POSSIBLE = "a place is a folder, or s3://BUCKET/PREFIX"


class Place(Protocol):
    """A flat set of objects, each written once and whole. UnreachableError where it refuses."""

    label: str
    """Name of the place in messages."""

    def sizes(self) -> Mapping[str, int]:
        """The objects that are there now, by name, with their sizes in bytes."""

    def read(self, name: str) -> bytes:
        """All of an object; GoneError when it is gone."""

    def write(self, name: str, data: bytes) -> None:
        """Store a new object."""

    def remove(self, names: Iterable[str]) -> None:
        """Remove objects; those that are gone already are no mistake."""


class Folder:
    """The place that is a folder of this machine, made with the first object."""

    def __init__(self, path: pathlib.Path) -> None:
        self.label = os.fspath(path)
        self._path = path

    def sizes(self) -> Mapping[str, int]:
        """Plain files by name; none when there is no folder."""
        try:
            with os.scandir(self._path) as found:
                return {
                    item.name: item.stat().st_size
                    for item in found
                    if item.is_file(follow_symlinks=False)
                }
        except FileNotFoundError:
            return {}
        except OSError as error:
            raise self._refuses(error) from error

    def read(self, name: str) -> bytes:
        """The content of a file."""
        try:
            return (self._path / name).read_bytes()
        except FileNotFoundError as error:
            raise GoneError(name) from error
        except OSError as error:
            raise self._refuses(error) from error

    def write(self, name: str, data: bytes) -> None:
        """A new file, seen whole or not at all."""
        try:
            self._path.mkdir(parents=True, exist_ok=True)
            write_atomic(self._path / name, data)
        except OSError as error:
            raise self._refuses(error) from error

    def remove(self, names: Iterable[str]) -> None:
        """Unlink files."""
        try:
            for name in names:
                (self._path / name).unlink(missing_ok=True)
        except OSError as error:
            raise self._refuses(error) from error

    def _refuses(self, error: OSError) -> UnreachableError:
        return UnreachableError(f"{self.label}: {error.strerror or error}; {POSSIBLE}")


def open_place(text: str) -> Place:
    """The place that a person named; nothing is asked of it yet.

    FarmError for what is none, MissingError when a package is missing that speaks to it.
    """
    if text.startswith(SCHEME):
        return Bucket(text)
    if not text or "\0" in text or re.match(r"[A-Za-z][A-Za-z0-9+.-]*://", text):
        raise FarmError(f"{text!r} is no place for a corpus: {POSSIBLE}")
    path = pathlib.Path(text).expanduser()
    if (path / "corpus").is_dir():
        raise FarmError(f"{text} is a home, not a place for packs: fuzz corpus merge {text}")
    return Folder(path)
