"""An input that carries the features under which it is judged.

The gate finds that a promise holds for one input on the base, although nobody has declared it. The
crash then stores the promise with that input, so that replays and regression inputs keep it. The
format ends with a checksum, because the promise holds for no other input.
"""

from __future__ import annotations

import zlib
from typing import Final, NamedTuple

START: Final = b"\x1eowed 1\n"
_END_OF_HEADER: Final = b"\n\x1e"
_CHECKSUM_BYTES: Final = 9


class Claim(NamedTuple):
    """An input with which one of a target's checks of bytes demands one thing."""

    check: str
    data: bytes
    declarations: tuple[str, ...] = ()
    """Further lines of the settings, such as `links = "refuse"`. The user's own outrank them."""

    def encode(self) -> bytes:
        """Return the input for the check."""
        if not self.declarations:
            return self.data
        header = "\n".join(self.declarations).encode()
        return _sealed(START + header + _END_OF_HEADER + self.data)


def decode(data: bytes) -> tuple[bytes, tuple[str, ...]]:
    r"""Return the plain input and its declarations. An edited claim is an ordinary input.

    >>> decode(Claim("parse", b"+OK\r\n", ("strict = true",)).encode())
    (b'+OK\r\n', ('strict = true',))
    """
    if not data.startswith(START) or _sealed(body := data[:-_CHECKSUM_BYTES]) != data:
        return data, ()
    header, _, plain = body.removeprefix(START).partition(_END_OF_HEADER)
    return plain, tuple(header.decode(errors="replace").splitlines())


def _sealed(body: bytes) -> bytes:
    return body + b"\x1e%08x" % zlib.crc32(body)
