"""Markers: commands with a known reply, which show where the replies to other commands end."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.kv.inputs.commands import Ask
from fuzzfarm.targets.kv.subjects.free_memory import optional
from fuzzfarm.targets.toolkit.remarks import leave_out
from fuzzfarm.targets.toolkit.wire.resp_client import Line, Refusal, Reply, encode

_PONG: Final = b"PONG"


@dataclasses.dataclass(frozen=True, slots=True)
class Marker:
    """A command that a server answers in a known way."""

    command: bytes = b"PING"
    echoes: bool = True
    """Whether the reply is the text that was sent. Otherwise it is `+PONG`."""

    def request(self, text: bytes) -> bytes:
        """Return the encoded command."""
        return encode((self.command, text) if self.echoes else (self.command,))

    def is_reply(self, reply: Reply, text: bytes) -> bool:
        """Return whether this is the reply to the marker with this text."""
        if self.echoes:
            return reply == text and not isinstance(reply, Refusal)
        return isinstance(reply, Line) and reply == _PONG


USUAL: Final = Marker()


def of_server(ask: Ask) -> Marker | None:
    """Return the best marker that a server supports, or None."""
    text = b"fuzzfarm"
    for marker in (USUAL, Marker(b"ECHO")):
        if marker.is_reply(optional(ask, marker.command, text), text):
            return marker
    plain = Marker(echoes=False)
    if plain.is_reply(optional(ask, plain.command), text):
        leave_out("PING with a text")
        return plain
    leave_out("PING")
    return None
