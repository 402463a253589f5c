"""A minimal Redis client connection that returns replies as plain Python values.

It distinguishes simple strings from bulk strings, and RESP3 frames from RESP2 frames. A server that
confuses them is wrong, although many clients do not notice.
"""

from __future__ import annotations

import re
import socket
import weakref
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.support.platform import host

PATIENCE_S: Final = 5.0
"""The wall-clock seconds without any data after which a server counts as hung."""
_READ_BYTES: Final = 1 << 18


KINDS: Final = frozenset(
    {
        b"WRONGTYPE",
        b"NOGROUP",
        b"BUSYGROUP",
        b"EXECABORT",
        b"OOM",
        b"NOAUTH",
        b"WRONGPASS",
        b"BUSYKEY",
        b"NOSCRIPT",
        b"READONLY",
        b"NOPROTO",
        b"NOPERM",
        b"LOADING",
        b"CROSSSLOT",
    }
)
"""The known error codes other than `ERR`."""
_WRAPPED: Final = re.compile(rb"ERR [A-Za-z ]+: ([A-Z]+) ")


UNKNOWN: Final = b"ERR unknown command"
"""The start of the error reply to a command that the server does not have."""
_OTHER_WORDS: Final = re.compile(
    rb"(?i)(?:ERR(?:OR)?:? )?(?:"
    rb"(?:unknown|unknown or disabled|unsupported|unrecogni[sz]ed|unimplemented) (?:sub)?command\b"
    rb"|command (?:\S+ )?(?:is )?not (?:yet )?(?:supported|implemented)\W*$)"
)


class Line(bytes):
    """A simple string reply, such as `+OK`, without its type byte."""

    __slots__ = ()


class Refusal(bytes):
    """An error reply without its type byte, such as `ERR syntax error`."""

    __slots__ = ()

    @property
    def wrapped(self) -> str:
        """The known error code that follows the text of a generic error, or an empty string."""
        found = _WRAPPED.match(self)
        return found[1].decode() if found and found[1] in KINDS else ""

    @property
    def kind(self) -> str:
        """The error code, such as `ERR` or `WRONGTYPE`. A known code in second place wins.

        So does one that a generic error wraps, as in `ERR Invalid argument: WRONGTYPE ...`.
        """
        if wrapped := self.wrapped:
            return wrapped
        first, second, *_ = (*self.split(b" ", 2), b"", b"")
        kind = second if second in KINDS else first
        return kind.decode() if kind.isalpha() and kind.isupper() else "ERR"


Reply = int | bytes | None | list["Reply"]
"""A parsed reply: a `Line`, a `Refusal`, a bulk string, an integer, None or a list of replies."""


def is_unknown(reply: Reply) -> bool:
    """Return whether a reply states, in any of the common wordings, that a command is unknown.

    >>> is_unknown(Refusal(b"ERR command 'FOO' is not implemented"))
    True
    """
    return isinstance(reply, Refusal) and _OTHER_WORDS.match(reply) is not None


class Malformed(Exception):
    """The server sent bytes that are not a valid reply."""


class Hung(Exception):
    """The server did not reply in time."""


class Closed(Exception):
    """The server closed the connection."""


def encode(words: Sequence[bytes]) -> bytes:
    """Encode a command as an array of bulk strings."""
    return b"*%d\r\n%b" % (len(words), b"".join([b"$%d\r\n%b\r\n" % (len(w), w) for w in words]))


class Replies:
    """A buffer of received bytes from which replies are parsed one at a time."""

    def __init__(self) -> None:
        self._data = b""
        self._at = 0
        self.resp3 = False
        """Whether a frame of a RESP3-only type has been received."""

    def feed(self, data: bytes) -> None:
        """Append received bytes to the buffer."""
        self._data = self._data[self._at :] + data
        self._at = 0

    def read(self) -> Reply:
        """Return the next reply, or raise Closed, Hung or Malformed."""
        while True:
            try:
                reply, self._at = self._parse(self._at)
                return reply
            except IndexError:  # the reply is incomplete
                self.more()

    def more(self) -> None:
        """Wait for more bytes. Raise Closed or Hung if none arrive."""
        raise NotImplementedError

    @property
    def is_empty(self) -> bool:
        """Whether all received bytes have been parsed."""
        return self._at >= len(self._data)

    def _parse(self, at: int) -> tuple[Reply, int]:
        """Return the reply at `at` and its end offset. Raise IndexError if it is incomplete."""
        data = self._data
        end = data.find(b"\r\n", at)
        if end < 0:
            raise IndexError
        sign, text = data[at], data[at + 1 : end]
        end += 2
        match sign:
            case 36 | 61 | 33:  # $ = !
                return self._bulk(sign, text, end)
            case 58:  # :
                return _number(text), end
            case 43:  # +
                return Line(text), end
            case 45:  # -
                return Refusal(text), end
            case 42 | 126 | 62 | 37:  # * ~ > %
                self.resp3 |= sign != 42
                size = _number(text) * (2 if sign == 37 else 1)
                items: list[Reply] = []
                for _ in range(size):
                    item, end = self._parse(end)
                    items.append(item)
                return None if size < 0 else items, end
        self.resp3 = True
        match sign:
            case 95:  # _
                return None, end
            case 44 | 40:  # , (
                return text, end
            case 35:  # #
                return int(text == b"t"), end
        raise Malformed(f"{data[at : at + 40]!r}")

    def _bulk(self, sign: int, text: bytes, start: int) -> tuple[Reply, int]:
        size = _number(text)
        if size < 0:
            return None, start
        end = start + size
        if len(self._data) < end + 2:
            raise IndexError
        if self._data[end : end + 2] != b"\r\n":
            raise Malformed(f"{self._data[start:end][-20:]!r} of {size} bytes has no end")
        held = self._data[start:end]
        if sign == 36:
            return held, end + 2
        self.resp3 = True
        return (held[4:] if sign == 61 else Refusal(held)), end + 2


class Talk(Replies):
    """A TCP connection to a server. The constructor raises Closed if it cannot connect."""

    def __init__(self, address: tuple[str, int], patience_s: float = PATIENCE_S) -> None:
        super().__init__()
        try:
            self._socket = self._connected(address, patience_s)
        except OSError as error:
            raise Closed(f"nobody takes the connection: {error}") from None
        self._closing = weakref.finalize(self, self._socket.close)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    @staticmethod
    def _connected(address: tuple[str, int], patience_s: float) -> socket.socket:
        return socket.create_connection(address, timeout=patience_s)

    def send(self, data: bytes) -> None:
        """Send bytes. Raise Closed if the server is gone, and Hung if it has stopped reading."""
        try:
            self._socket.sendall(data)
        except TimeoutError:
            raise Hung("it reads nothing") from None
        except OSError as error:
            raise Closed(str(error)) from None

    def ask(self, *words: bytes) -> Reply:
        """Send one command and return its reply. No other reply may be pending."""
        self.send(encode(words))
        return self.read()

    def finish(self) -> None:
        """Shut down the sending side, so that the server closes after its last reply.

        Raise Closed if the connection is already closed.
        """
        try:
            self._socket.shutdown(socket.SHUT_WR)
        except OSError as error:
            raise Closed(str(error)) from None

    def fileno(self) -> int:
        """Return the descriptor of the socket, for a selector."""
        return self._socket.fileno()

    def receive(self) -> bytes:
        """Return the bytes that have arrived, without parsing them. Raise OSError."""
        return self._socket.recv(_READ_BYTES)

    def detach(self) -> socket.socket:
        """Return the socket to a caller that reads and closes it from now on."""
        self._closing.detach()
        return self._socket

    def close(self) -> None:
        """Close the connection."""
        self._closing()

    def more(self) -> None:
        """Wait for more bytes. Raise Closed or Hung if none arrive."""
        try:
            data = self._socket.recv(_READ_BYTES)
            # A server that sends each reply separately would wait 40 ms for a delayed ACK.
            host.acknowledge_at_once(self._socket)
        except TimeoutError:
            raise Hung("no reply") from None
        except OSError as error:
            raise Closed(str(error)) from None
        if not data:
            raise Closed("" if self.is_empty else "in the middle of a reply")
        self.feed(data)


def _number(text: bytes) -> int:
    try:
        return int(text)
    except ValueError:
        raise Malformed(f"{text[:40]!r} is no number") from None
