"""A connection that makes an unusual server look like a Redis that lacks some commands."""

from __future__ import annotations

import collections
import contextlib
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.kv.subjects.dialect import Dialect
from fuzzfarm.targets.toolkit.wire.resp_client import (
    UNKNOWN,
    Closed,
    Refusal,
    Replies,
    Reply,
    Talk,
    encode,
)

DISCONNECTED: Final = Refusal(b"ERR the server closed the connection")
"""The reply that stands for a disconnect by a server that rejects commands in this way."""
_BEGINS: Final = (b"MULTI", b"WATCH")
_ENDS: Final = (b"EXEC", b"DISCARD")


class Adapted:
    """A connection that reports every unknown command with Redis's error.

    It does not send commands that the server is known to lack, sends one command at a time if the
    dialect needs that, and reconnects if the server rejects a command by closing the connection.
    """

    def __init__(self, connect: Callable[[], Talk], dialect: Dialect) -> None:
        self._connect = connect
        self._dialect = dialect
        self._talk = connect()
        self._unsent: collections.deque[list[bytes]] = collections.deque()
        self._unread: collections.deque[bytes | None] = collections.deque()
        """The name of each command that awaits its reply, or None for one that was left out."""
        self._has_state = False
        """Whether a transaction is open, which a new connection would lose."""
        self.resp3 = False

    def send(self, data: bytes) -> None:
        """Queue the encoded commands, and send as many as the server can take."""
        frames = Replies()
        frames.feed(data)
        while not frames.is_empty:
            words = frames.read()
            assert isinstance(words, list)  # the checks send only whole commands
            self._unsent.append([word for word in words if isinstance(word, bytes)])
        self._send_next()

    def read(self) -> Reply:
        """Return the next reply, or raise Closed, Hung or Malformed."""
        if not self._unread:  # the server has sent more replies than it received commands
            return self._talk.read()
        name = self._unread.popleft()
        reply = Refusal(UNKNOWN) if name is None else self._reply_to(name)
        self._send_next()
        return reply

    def ask(self, *words: bytes) -> Reply:
        """Send one command and return its reply. No other reply may be pending."""
        self.send(encode(words))
        return self.read()

    def close(self) -> None:
        """Close the connection."""
        self._talk.close()

    def _send_next(self) -> None:
        data = []
        while self._unsent and not (self._unread and self._dialect.is_stepwise):
            words = self._unsent.popleft()
            is_sent = self._dialect.takes(words)
            self._unread.append(words[0].upper() if is_sent else None)
            data += [encode(words)] * is_sent
        if data:
            with contextlib.suppress(Closed):  # the missing reply reports this
                self._talk.send(b"".join(data))

    def _reply_to(self, name: bytes) -> Reply:
        dialect = self._dialect
        self._talk.resp3 = False
        try:
            reply = self._talk.read()
        except Closed as closed:
            if dialect.rejection is not None or "middle" in str(closed):
                raise
            lacks = dialect.lacks(name, None, closed=True)
            if self._has_state and not lacks:
                raise
            self._reconnect()
            return Refusal(UNKNOWN) if lacks else DISCONNECTED
        self.resp3 |= self._talk.resp3
        if dialect.lacks(name, reply):
            if dialect.closes:
                self._reconnect()
            return Refusal(UNKNOWN)
        if name in _BEGINS or name in _ENDS:
            self._has_state = name in _BEGINS
        return reply

    def _reconnect(self) -> None:
        self._talk.close()
        self._talk, self._has_state = self._connect(), False
