"""Rewrites a TOML file atomically, and keeps its byte-order mark, line endings, mode and links."""

from __future__ import annotations

import codecs
import contextlib
import dataclasses
import fcntl
import os
import pathlib
import secrets
import time
import tomllib
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.text_encoding import text_of

LOCK_TIMEOUT_S: Final = 10.0
_POLL_S: Final = 0.005


@dataclasses.dataclass(slots=True)
class Draft:
    """The content of a file that is being edited."""

    text: str
    """The text with line feeds and without a byte-order mark. Assign to it to change the file."""
    data: dict[str, Any]
    """The parsed content before the edit."""

    def append(self, tables: str) -> bool:
        """Add tables at the end. Return False, and change nothing, if the result is invalid."""
        text = self.text
        if text:
            text = text.removesuffix("\n") + "\n\n"
        try:
            tomllib.loads(text + tables)
        except tomllib.TOMLDecodeError:  # no header can extend an inline table
            return False
        self.text = text + tables
        return True


@contextlib.contextmanager
def editing(file: pathlib.Path) -> Iterator[Draft]:
    """Yield the content of a file, which may be missing, and write it back if it has changed.

    Other commands wait meanwhile. Raise FarmError if the file cannot be read or written.
    """
    real = pathlib.Path(os.path.realpath(file))
    try:
        with _locked(real):
            try:
                content = bounded_files.content(real) if real.exists() else b""
                text = text_of(content)
                draft = Draft(text, bounded_files.toml_data(text))
            except (ValueError, OSError) as error:
                cause = one_line(error)
                raise FarmError(f"{file} cannot be read: {cause}: fix the file") from error
            yield draft
            if draft.text != text:
                require_writable(file)
                _replace(real, _encoded_like(content, draft.text))
    except OSError as error:
        raise FarmError(f"{file} cannot be written: {error.strerror}: make it writable") from error


def require_writable(file: pathlib.Path) -> None:
    """Raise FarmError unless a file can be created or replaced."""
    real = pathlib.Path(os.path.realpath(file))
    if real.exists() and not (real.is_file() and os.access(real, os.W_OK)):
        raise FarmError(f"{file} cannot be written: it is not a writable file: make it writable")
    if not os.access(real.parent, os.W_OK):
        raise FarmError(f"{file} cannot be written: {real.parent} is read-only: make it writable")


@contextlib.contextmanager
def _locked(file: pathlib.Path) -> Iterator[None]:
    """Lock the folder of a file, because the file itself is replaced."""
    descriptor = os.open(file.parent, os.O_RDONLY)
    deadline_s = time.monotonic() + LOCK_TIMEOUT_S
    try:
        while not _try_lock(descriptor):
            if time.monotonic() >= deadline_s:
                raise FarmError(f"another command is editing {file}: try again when it has ended")
            time.sleep(_POLL_S)
        yield
    finally:
        os.close(descriptor)


def _try_lock(descriptor: int) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        # Any other error means that the file system has no locks.
        return not isinstance(error, BlockingIOError)
    return True


def _encoded_like(content: bytes, text: str) -> bytes:
    """Encode a new text with the byte-order mark and the line ending of a file's content."""
    if content.partition(b"\n")[0].endswith(b"\r"):
        text = text.replace("\n", "\r\n")
    return text.encode("utf-8-sig" if content.startswith(codecs.BOM_UTF8) else "utf-8")


def _replace(file: pathlib.Path, content: bytes) -> None:
    temporary = file.with_name(f".{file.name}.{secrets.token_hex(4)}.tmp")
    try:
        with temporary.open("xb") as output:
            if file.exists():
                status = file.stat()
                # Root in a container must not take the file from its owner. Others cannot chown.
                with contextlib.suppress(OSError):
                    os.fchown(output.fileno(), status.st_uid, status.st_gid)
                temporary.chmod(status.st_mode)
            output.write(content)
            output.flush()
            os.fsync(output.fileno())
        temporary.replace(file)
    finally:
        temporary.unlink(missing_ok=True)
