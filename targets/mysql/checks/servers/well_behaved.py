"""The payloads that a well-behaved server sends."""

from __future__ import annotations

from typing import Final

LONG_PASSWORD: Final = 1
CONNECT_WITH_DB: Final = 8
LOCAL_FILES: Final = 0x80
PROTOCOL_41: Final = 0x200
TRANSACTIONS: Final = 0x2000
SECURE_CONNECTION: Final = 0x8000
MULTI_STATEMENTS: Final = 0x10000
MULTI_RESULTS: Final = 0x20000
PLUGIN_AUTH: Final = 0x80000
CAPABILITIES: Final = (
    LONG_PASSWORD,
    CONNECT_WITH_DB,
    LOCAL_FILES,
    PROTOCOL_41,
    TRANSACTIONS,
    SECURE_CONNECTION,
    MULTI_STATEMENTS,
    MULTI_RESULTS,
    PLUGIN_AUTH,
)
NO_BACKSLASH_ESCAPES: Final = 0x200
SALT: Final = b"abcdefgh", b"ijklmnopqrst"
QUIT: Final = 1
QUERY: Final = 3


def greeting(
    *, status: int = 2, plugin: bytes = b"mysql_native_password", capabilities: int = 0
) -> bytes:
    """Return a MySQL 8.0 greeting (protocol 10). `capabilities` are added to the default flags."""
    flags = sum(CAPABILITIES) | capabilities
    return b"".join(
        (
            b"\x0a8.0.36\x00\x07\x00\x00\x00",
            SALT[0] + b"\0",
            (flags & 0xFFFF).to_bytes(2, "little"),
            b"\x2d",
            status.to_bytes(2, "little"),
            (flags >> 16).to_bytes(2, "little"),
            b"\x15" + bytes(10),
            SALT[1] + b"\0",
            plugin + b"\0",
        )
    )


def ok(status: int = 2) -> bytes:
    """Return an OK payload with no affected rows and no warnings."""
    return b"\0\0\0" + status.to_bytes(2, "little") + b"\0\0"


def eof(status: int = 2) -> bytes:
    """Return the EOF payload that ends the columns or the rows."""
    return b"\xfe\0\0" + status.to_bytes(2, "little")


def error(text: bytes, code: int = 1064) -> bytes:
    """Return an error payload with the SQL state 42000."""
    return b"\xff" + code.to_bytes(2, "little") + b"#42000" + text


def column(name: bytes, kind: int = 0xFD, charset: int = 0x2D) -> bytes:
    """Return a column definition payload, by default for a VARCHAR."""
    texts = (b"def", b"", b"t", b"t", name, name)
    return b"".join(bytes([len(text)]) + text for text in texts) + (
        b"\x0c" + charset.to_bytes(2, "little") + b"\xff\0\0\0" + bytes([kind]) + bytes(5)
    )
