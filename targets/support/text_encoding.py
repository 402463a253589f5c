"""Decodes text files, which are UTF-8 with or without a byte-order mark."""

from __future__ import annotations


def text_of(data: bytes, errors: str = "strict") -> str:
    """Decode the content of a file, and normalize its line endings.

    `errors` is as in `bytes.decode`. With `strict`, raise ValueError with the number of the line
    that is not UTF-8 text.
    """
    try:
        text = data.decode("utf-8-sig", errors)
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        cause = f"the byte 0x{error.object[error.start]:02x} is not valid UTF-8"
        raise ValueError(f"line {line}: {cause}; save the file as UTF-8") from None
    if errors == "strict" and "\0" in text[:2]:
        raise ValueError("line 1: it has a zero byte, as UTF-16 does; save the file as UTF-8")
    return text.replace("\r\r\n", "\n").replace("\r\n", "\n").replace("\r", "\n")


def any_text(data: bytes) -> str:
    r"""Decode a file that is only searched, as for secrets, and therefore must not be rejected.

    Without its zero bytes, Western text in UTF-16 is Latin-1.

    >>> any_text("KEY=é".encode("utf-16")), any_text("KEY=é".encode("cp1252"))
    ('KEY=é', 'KEY=é')
    """
    try:
        return text_of(data)
    except ValueError:
        return text_of(data.replace(b"\0", b"").lstrip(b"\xff\xfe").decode("latin-1").encode())
