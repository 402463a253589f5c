"""The forms in which a function can take its input: as text, as bytes or as a file."""

from __future__ import annotations

import enum
import io
import os
import pathlib
import tempfile
from typing import Any, Final, NamedTuple

_LATIN: Final = {0xDC00 + byte: byte for byte in range(0x80, 0x100)}


class Form(enum.Enum):
    """A form of input. The value describes it in messages."""

    TEXT = "text"
    BYTES = "bytes"
    BYTEARRAY = "a bytearray"
    MEMORYVIEW = "a memoryview"
    TEXT_FILE = "a text file"
    BINARY_FILE = "a binary file"
    PATH = "a path"
    FILE_NAME = "a file name"

    @property
    def is_text(self) -> bool:
        """Whether the function receives characters."""
        return self in (Form.TEXT, Form.TEXT_FILE)


class Content(NamedTuple):
    """An input and its form. Each call needs a new value, because reading uses up a file."""

    form: Form
    data: bytes | str

    def plain(self) -> bytes | str:
        """Return the characters or bytes that the function receives."""
        return text_of(self.data) if self.form.is_text else bytes_of(self.data)

    def value(self) -> Any:
        """Return a new object to pass to the function."""
        form = self.form
        if form is Form.TEXT:
            return text_of(self.data)
        return _MAKERS[form](self.plain())


def text_of(data: bytes | str) -> str:
    """Decode UTF-8, and read each invalid byte as Latin-1.

    The text never has lone surrogates, on which most correct code raises UnicodeEncodeError.
    """
    if isinstance(data, str):
        return data
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data.decode(errors="surrogateescape").translate(_LATIN)


def bytes_of(data: bytes | str) -> bytes:
    """Return bytes as they are, and text as UTF-8."""
    return data.encode(errors="surrogatepass") if isinstance(data, str) else data


def _scratch_file(data: bytes) -> pathlib.Path:
    path = pathlib.Path(tempfile.gettempdir(), f"fuzzfarm-input-{os.getpid()}")
    path.write_bytes(data)
    return path


_MAKERS: Final[dict[Form, Any]] = {
    Form.BYTES: bytes,
    Form.BYTEARRAY: bytearray,
    Form.MEMORYVIEW: memoryview,
    Form.TEXT_FILE: io.StringIO,
    Form.BINARY_FILE: io.BytesIO,
    Form.PATH: _scratch_file,
    Form.FILE_NAME: lambda data: str(_scratch_file(data)),
}
