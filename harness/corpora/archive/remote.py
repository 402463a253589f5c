"""Corpus remotes, which store packs between runs: a folder or an S3-compatible bucket."""

from __future__ import annotations

import os
import pathlib
import re
from collections.abc import Iterable, Mapping
from typing import Protocol

from fuzzfarm.harness.corpora.archive.bucket import SCHEME, Bucket
from fuzzfarm.harness.corpora.archive.errors import GoneError, UnreachableError
from fuzzfarm.harness.corpora.archive.listing import stable_listing
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.support.errors import FarmError

POSSIBLE = "a corpus remote must be a folder or s3://BUCKET/PREFIX"


class Remote(Protocol):
    """A corpus remote: a flat set of objects, each of which is written once and atomically.

    The methods raise UnreachableError if the remote cannot be accessed.
    """

    label: str
    """The name of the remote in messages."""

    def sizes(self) -> Mapping[str, int]:
        """Return the size in bytes of each object, by name."""

    def read(self, name: str) -> bytes:
        """Return the content of an object. Raise GoneError if it does not exist."""

    def write(self, name: str, data: bytes) -> None:
        """Store a new object."""

    def remove(self, names: Iterable[str]) -> None:
        """Remove objects, and ignore those that do not exist."""

    def rename(self, name: str, new_name: str) -> None:
        """Give an object another name. Raise GoneError if it does not exist."""


class Folder:
    """A remote in a local folder, which is created when the first object is written."""

    def __init__(self, path: pathlib.Path) -> None:
        self.label = os.fspath(path)
        self._path = path

    def sizes(self) -> Mapping[str, int]:
        """Return the size of each regular file by name, or nothing if the folder does not exist."""
        return stable_listing(self._list_once)

    def _list_once(self) -> dict[str, int | None]:
        try:
            with os.scandir(self._path) as found:
                return {
                    item.name: _size(item) for item in found if item.is_file(follow_symlinks=False)
                }
        except FileNotFoundError:
            return {}
        except OSError as error:
            raise self._unreachable(error) from error

    def read(self, name: str) -> bytes:
        """Return the content of a file."""
        try:
            return (self._path / name).read_bytes()
        except FileNotFoundError as error:
            raise GoneError(name) from error
        except OSError as error:
            raise self._unreachable(error) from error

    def write(self, name: str, data: bytes) -> None:
        """Write a new file atomically."""
        try:
            self._path.mkdir(parents=True, exist_ok=True)
            write_atomic(self._path / name, data)
        except OSError as error:
            raise self._unreachable(error) from error

    def remove(self, names: Iterable[str]) -> None:
        """Remove the named files."""
        try:
            for name in names:
                (self._path / name).unlink(missing_ok=True)
        except OSError as error:
            raise self._unreachable(error) from error

    def rename(self, name: str, new_name: str) -> None:
        """Rename a file."""
        try:
            (self._path / name).rename(self._path / new_name)
        except FileNotFoundError as error:
            raise GoneError(name) from error
        except OSError as error:
            raise self._unreachable(error) from error

    def _unreachable(self, error: OSError) -> UnreachableError:
        return UnreachableError(f"{self.label}: {error.strerror or error}; {POSSIBLE}")


def _size(item: os.DirEntry[str]) -> int | None:
    try:
        return item.stat().st_size
    except FileNotFoundError:  # a writer has renamed or removed it
        return None


def open_place(text: str) -> Remote:
    """Return the remote that `text` names, without connecting to it.

    Raise FarmError if `text` is not a valid remote, and MissingError if its client library is not
    installed.
    """
    if text.startswith(SCHEME):
        return Bucket(text)
    if not text or "\0" in text or re.match(r"[A-Za-z][A-Za-z0-9+.-]*://", text):
        raise FarmError(f"{text!r} is not valid: {POSSIBLE}")
    path = pathlib.Path(text).expanduser()
    if (path / "corpus").is_dir():
        raise FarmError(
            f"{text} is a state directory, not a corpus remote: use `fuzz corpus merge {text}`"
        )
    return Folder(path)
