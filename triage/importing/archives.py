"""Extracts files from untrusted zip and tar archives.

No name from an archive becomes a path: extracted files are numbered. Links, devices, encrypted
entries and duplicate entries are rejected one by one. Size limits are enforced during extraction.
"""

from __future__ import annotations

import calendar
import lzma
import pathlib
import stat
import struct
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterator

from fuzzfarm.triage.importing.entry import (
    FILE_BYTES,
    LINK,
    Budget,
    FullError,
    ImportedFile,
    RefusedError,
    SkippedItem,
    too_big,
)
from fuzzfarm.triage.importing.names import alike, cleaned, is_leftover, may_matter
from fuzzfarm.triage.importing.streams import CHUNK_BYTES, Directory, Forward, unpacked

DAMAGED = (
    tarfile.TarError,
    zipfile.BadZipFile,
    zlib.error,
    lzma.LZMAError,
    struct.error,
    OSError,
    EOFError,
    ValueError,
    KeyError,
    IndexError,
    OverflowError,
    RuntimeError,  # includes NotImplementedError and RecursionError
)
"""The exceptions that `zipfile`, `tarfile` and the decompressors raise for malformed archives."""
_METHODS = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)
"""The zip methods that CI artifacts use. The others can be made to use unlimited memory."""
_NO_DATE = (1980, 1, 1)
"""The placeholder date of zip entries that have no real date."""


class Unpacker:
    """An extractor that writes all archives into one folder, within one size budget."""

    def __init__(self, folder: pathlib.Path, budget: Budget) -> None:
        self._folder = folder
        self._budget = budget
        self._number = 0

    def unpack(self, archive: ImportedFile) -> Iterator[ImportedFile | SkippedItem]:
        """Extract an archive and yield its files, whose names start with the archive's name.

        Files with irrelevant names are not extracted. If the archive is damaged or a limit is
        reached, the last item is a `SkippedItem`, and the files before it remain valid.
        """
        try:
            take = self._zip if _is_zip(archive.path) else self._tar
            yield from take(archive)
        except FullError as full:
            yield SkippedItem(archive.label, str(full))
        except (RefusedError, *DAMAGED) as error:
            yield SkippedItem(archive.label, f"cannot be unpacked completely: {_reason(error)}")

    def inflate(self, packed: ImportedFile) -> ImportedFile | SkippedItem:
        """Decompress a single file. A file that only has a compressed file's suffix is copied."""
        try:
            with packed.path.open("rb") as file:
                path = self._write(unpacked(file), self._budget.spend)
        except (FullError, RefusedError, *DAMAGED) as error:
            return SkippedItem(packed.label, f"cannot be unpacked: {_reason(error)}")
        return ImportedFile(packed.name, path, packed.label, packed.time_s)

    def _zip(self, archive: ImportedFile) -> Iterator[ImportedFile | SkippedItem]:
        with Directory(archive.path) as file, zipfile.ZipFile(file) as content:
            seen: set[str] = set()
            for item in content.infolist():
                try:
                    name = self._enter(archive, item.orig_filename)
                    _check_zipped(item)
                    if item.is_dir() or not may_matter(name):
                        continue
                    _check_new(name, seen)
                    with content.open(item) as packed:
                        path = self._write(packed.read, self._budget.spend)
                except (RefusedError, *DAMAGED) as error:
                    yield SkippedItem(_label(archive, item.orig_filename), _reason(error))
                else:
                    time_s = _time_s(item, archive.time_s)
                    yield ImportedFile(name, path, _label(archive, item.orig_filename), time_s)

    def _tar(self, archive: ImportedFile) -> Iterator[ImportedFile | SkippedItem]:
        with archive.path.open("rb") as file:
            stream = Forward(unpacked(file), self._budget)
            with tarfile.open(fileobj=stream, mode="r:") as content:  # type: ignore[call-overload]
                seen: set[str] = set()
                while (item := content.next()) is not None:
                    content.members.clear()  # otherwise all headers stay in memory
                    try:
                        name = self._enter(archive, item.name)
                        if (
                            item.isdir()
                            or is_leftover(name)
                            or not _is_plain(item)
                            or not may_matter(name)
                        ):
                            continue
                        _check_new(name, seen)
                        packed = content.extractfile(item)
                        path = self._write(packed.read if packed else _nothing, _spent_already)
                    except RefusedError as error:
                        yield SkippedItem(_label(archive, item.name), _reason(error))
                    else:
                        yield ImportedFile(
                            name, path, _label(archive, item.name), _sane(item.mtime)
                        )
                if stream.last.strip(b"\0") or len(stream.last) != tarfile.BLOCKSIZE:
                    raise RefusedError(
                        "the archive is truncated or damaged"
                    )  # `tarfile` just stops
                while stream.read(CHUNK_BYTES):  # the compressor's checksum is at the end
                    pass

    def _enter(self, archive: ImportedFile, name: str) -> str:
        self._budget.enter()
        return f"{archive.name}/{cleaned(name)}"

    def _write(self, read: Callable[[int], bytes], spend: Callable[[int], None]) -> pathlib.Path:
        """Write everything that `read` returns to a new numbered file, and return its path."""
        self._number += 1
        path, size = self._folder / f"{self._number:06d}", 0
        with path.open("xb") as file:
            while piece := read(CHUNK_BYTES):
                size += len(piece)
                if size > FILE_BYTES:
                    path.unlink()
                    raise RefusedError(too_big(FILE_BYTES))
                spend(len(piece))
                file.write(piece)
        return path


def is_packed(path: pathlib.Path) -> bool:
    """Return whether the file's content is an archive, even a damaged one."""
    try:
        if _is_zip(path):
            return True
        with path.open("rb") as file:
            head = Forward(unpacked(file), Budget(CHUNK_BYTES)).read(tarfile.BLOCKSIZE)
        return head[257:262] == b"ustar"
    except (RefusedError, FullError, *DAMAGED):
        return True


def _is_zip(path: pathlib.Path) -> bool:
    """Return whether the file starts like a zip.

    Checking its end would also match a tar whose last member is a zip.
    """
    with path.open("rb") as file:
        return file.read(4) in (b"PK\x03\x04", b"PK\x05\x06")


def _label(archive: ImportedFile, name: str) -> str:
    return f"{archive.label}:{name}"


def _check_new(name: str, seen: set[str]) -> None:
    if alike(name) in seen:
        raise RefusedError("the archive has two entries with this name")
    seen.add(alike(name))


def _check_zipped(item: zipfile.ZipInfo) -> None:
    """Raise RefusedError unless the entry is a plain file or folder that is safe to extract."""
    kind = stat.S_IFMT(item.external_attr >> 16)
    if kind not in (0, stat.S_IFREG, stat.S_IFDIR):
        raise RefusedError(LINK if kind == stat.S_IFLNK else "a device")
    if item.flag_bits & 0x41:
        raise RefusedError("encrypted")
    if item.compress_type not in _METHODS:
        raise RefusedError(
            f"compressed with the unsupported zip method {item.compress_type}: unpack it first"
        )
    if item.file_size > FILE_BYTES and may_matter(item.filename):
        raise RefusedError(too_big(FILE_BYTES))


def _is_plain(item: tarfile.TarInfo) -> bool:
    """Return True; raise RefusedError for a link, a device, a sparse file or an oversized file."""
    if item.issym() or item.islnk():
        raise RefusedError(LINK)
    if not item.isreg() or item.sparse is not None:
        raise RefusedError("a sparse file" if item.isreg() else "a device")
    if item.size > FILE_BYTES and may_matter(item.name):
        raise RefusedError(too_big(FILE_BYTES))
    return True


def _time_s(item: zipfile.ZipInfo, otherwise_s: float) -> float:
    if item.date_time[:3] == _NO_DATE or not 1 <= item.date_time[1] <= 12:
        return otherwise_s
    return float(calendar.timegm((*item.date_time, 0, 0, 0)))


def _sane(time_s: float) -> float:
    return float(time_s) if 0 <= time_s < 1 << 40 else 0.0  # also rejects NaN


def _nothing(_size: int) -> bytes:
    return b""


def _spent_already(_size: int) -> None:
    """Count nothing: the underlying stream counts all bytes, including headers and skipped data."""


def _reason(error: BaseException) -> str:
    if isinstance(error, RefusedError):
        return str(error)
    first = str(error).splitlines()[:1]
    return f"{type(error).__name__}: {first[0]}" if first else type(error).__name__
