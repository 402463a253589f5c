"""Sends a command sequence to a server, with extra commands that expose errors immediately.

A marker (see `markers`) follows each command, so a missing or extra reply is noticed at the command
that caused it. After a write, the keys that it names are inspected, because most bugs send the
right reply but store the wrong data.
"""

from __future__ import annotations

import contextlib
import dataclasses
import time
from collections.abc import Mapping, Sequence
from typing import Final, Protocol

from fuzzfarm.targets.kv.checks import markers
from fuzzfarm.targets.kv.inputs import dialog
from fuzzfarm.targets.kv.inputs.dialog import Send, Step, Wait
from fuzzfarm.targets.kv.inputs.sendable import may_wait
from fuzzfarm.targets.kv.inputs.values import NAMES
from fuzzfarm.targets.kv.subjects.connections import dialect_of
from fuzzfarm.targets.kv.subjects.key_prefix import key_prefix
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Hung, Malformed, Reply, encode

MOST_LOOKED_AT: Final = 3
"""The maximum number of keys that are inspected after one command."""
MOST_REPLIES: Final = 20
"""The maximum number of extra replies that are read while waiting for a marker."""
MOST_HUNG: Final = 2
"""The number of consecutive timeouts after which no more replies are awaited.

Each takes seconds.
"""
UNANSWERED: Final = "no reply in time"
LENGTHS: Final[Mapping[bytes, bytes]] = {
    **{b"s": b"STRLEN", b"h": b"HLEN", b"l": b"LLEN", b"t": b"SCARD", b"z": b"ZCARD"},
    **{b"x": b"XLEN", b"p": b"STRLEN"},
}
"""The command that returns the length of a key, by the first letter of the key's name."""
LOOKS: Final = (b"EXISTS", b"TYPE", b"PTTL")
"""The commands that inspect each key after a write. The command for its length follows them."""
_OPENS: Final = (b"MULTI",)
_ENDS: Final = (b"EXEC", b"DISCARD")


class Connection(Protocol):
    """One client connection to a server."""

    resp3: bool
    """Whether a frame of a RESP3-only type has been received."""

    def send(self, data: bytes) -> None:
        """Send bytes, or raise Closed or Hung."""

    def read(self) -> Reply:
        """Return the next reply, or raise Closed, Hung or Malformed."""


class CommandServer(Protocol):
    """A server to which command sequences can be sent."""

    def talk(self, speaker: int) -> Connection:
        """Return the connection with this number, and open it if necessary."""

    def hang_up(self, speaker: int) -> None:
        """Close the connection with this number. The next `talk` opens a new one."""

    def ask(self, *words: bytes) -> Reply:
        """Send one command on the control connection and return its reply."""

    def clear(self) -> None:
        """Remove the keys that the checks use. Raise Violation if the server has crashed."""

    def examine(self) -> tuple[str, str]:
        """Return how the server has failed, or "" if it is healthy, and its last output lines."""

    def rest(self) -> None:
        """Clean up after an input, because the server may not be used again soon."""


@dataclasses.dataclass(slots=True)
class Response:
    """A server's response to one command."""

    reply: Reply = None
    trouble: str = ""
    """A description of a failure that is wrong for any command, such as a timeout.

    Empty if none.
    """
    looks: list[Reply] = dataclasses.field(default_factory=list)
    """The replies to the commands in `LOOKS` and to the length command, for each inspected key."""
    keys: Sequence[bytes] = ()
    """The keys that were inspected."""
    closed: bool = False
    """Whether the server closed the connection at this command."""
    resp3: bool = False
    """Whether the server sent a RESP3-only frame, although the client uses RESP2."""
    given_up: bool = False
    """Whether the reply was not read, because a connection that used a transaction was lost."""

    def look_at(self, index: int) -> tuple[bytes, bytes]:
        """Return the command that has given one of the `looks`."""
        number, look = divmod(index, len(LOOKS) + 1)
        key = self.keys[number]
        return (*LOOKS, LENGTHS[key[:1]])[look], key


@dataclasses.dataclass(slots=True)
class _Sent:
    """A command whose reply has not been read yet."""

    response: Response
    data: bytes
    marker_text: bytes
    looks: int


class SequenceSender:
    """Sends one command sequence to one server.

    `writes` and `blocks` hold the names of the commands that may modify keys or block. `prefix` is
    added to every key name.
    """

    def __init__(
        self,
        server: CommandServer,
        writes: frozenset[bytes],
        blocks: frozenset[bytes],
        now_s: float,
        prefix: bytes = b"",
    ) -> None:
        self._server = server
        self._marker = dialect_of(server).marker
        self._writes = writes
        self._blocks = blocks
        self._now_s = now_s
        self._prefix = prefix
        self._unread: dict[int, list[_Sent]] = {}
        self._buffers: dict[int, list[bytes]] = {}
        self._queued: dict[int, set[bytes]] = {}
        """For each connection with an open transaction, the keys that the transaction names."""
        self._waits: set[int] = set()
        """The connections whose last command may block until another client acts."""
        self._transacts: set[int] = set()
        """The connections that have started a transaction at any point."""
        self._gave_up = False
        self._hung = 0
        """The number of consecutive commands that timed out."""

    def play(self, steps: Sequence[Step]) -> list[Response]:
        """Run the steps and return one response per step. The response to a wait is empty."""
        responses = []
        speaker = 0
        for number, step in enumerate(steps):
            responses.append(Response())
            if isinstance(step, Wait):
                self._receive_all()
                time.sleep(step.ms / 1000)
                speaker = 0
                continue
            if step.speaker != speaker:
                self._receive_all()
                speaker = step.speaker
            if self._gave_up:
                responses[-1].given_up = True
            else:
                self._send(step, responses[-1], number)
        self._waits.clear()
        self._receive_all()
        # A missing or extra reply must not reach the next input. Without a marker, it goes unseen.
        in_doubt = self._marker is None or any(one.trouble for one in responses)
        for late in self._unread if in_doubt else self._queued:
            self._server.hang_up(late)
        return responses

    def _send(self, step: Send, response: Response, number: int) -> None:
        words = dialog.at(step.words, self._now_s)
        name = words[0].upper()
        keys = [word for word in words[1:] if word in NAMES]
        if self._prefix:
            words = [self._prefix + word if word in NAMES else word for word in words]
        data = [encode(words)]
        marker_text, looks = b"", 0
        queued = self._queued.get(step.speaker)
        if queued is not None and name in _ENDS:
            keys = sorted(queued)
            del self._queued[step.speaker]
            queued = None
        if queued is not None:
            queued.update(keys)
        elif name in _OPENS:
            self._queued[step.speaker] = set()
            self._transacts.add(step.speaker)
        else:
            if self._marker is not None:
                marker_text = b"#%d" % number
                data.append(self._marker.request(marker_text))
            if (name in self._writes or name in _ENDS) and not dialog.life_ms(words):
                response.keys = [*dict.fromkeys(keys[:MOST_LOOKED_AT])]
                for key in response.keys:
                    named = self._prefix + key
                    data += [encode((look, named)) for look in (*LOOKS, LENGTHS[key[:1]])]
                    looks += len(LOOKS) + 1
        sent = _Sent(response, b"".join(data), marker_text, looks)
        self._unread.setdefault(step.speaker, []).append(sent)
        self._buffers.setdefault(step.speaker, []).append(sent.data)
        if name in self._blocks and may_wait(words):
            self._waits.add(step.speaker)
        else:
            self._waits.discard(step.speaker)

    def _receive_all(self) -> None:
        """Send all buffered commands and read their replies, except for a final blocking command.

        With a multithreaded server, only a reply proves that a command has been executed.
        """
        for speaker, buffer in self._buffers.items():
            if buffer:
                self._attempt(speaker, b"".join(buffer))
                buffer.clear()
        for speaker, unread in self._unread.items():
            while len(unread) > (speaker in self._waits):
                self._receive(speaker, unread)
            if unread:
                # A reply on another connection shows that the server has read the command.
                self._server.ask(
                    *(self._marker.command,) if self._marker else (b"DEL", key_prefix())
                )

    def _attempt(self, speaker: int, data: bytes) -> None:
        with contextlib.suppress(Closed):  # the first missing reply reports this
            self._server.talk(speaker).send(data)

    def _receive(self, speaker: int, unread: list[_Sent]) -> None:
        """Read the replies that belong to the oldest pending command.

        After `MOST_HUNG` consecutive timeouts, record a timeout without waiting.
        """
        sent = unread.pop(0)
        response, got = sent.response, False
        if self._hung == MOST_HUNG:
            response.trouble = UNANSWERED
            return
        try:
            talk = self._server.talk(speaker)
            talk.resp3 = False  # the connection is reused between inputs
            response.reply = talk.read()
            got = True
            if self._marker is not None and sent.marker_text:
                _read_to_marker(talk, self._marker, sent.marker_text, response)
            response.looks = [talk.read() for _ in range(sent.looks)]
            response.resp3 = talk.resp3
            self._hung = 0
            return
        except Malformed as error:
            response.trouble = f"what comes is no reply: {error}"
        except Hung:
            response.trouble = UNANSWERED
            self._hung += 1
        except Closed:
            response.closed = True
            if not got:
                response.trouble = "the connection is closed instead of a reply"
        self._server.hang_up(speaker)
        self._queued.pop(speaker, None)
        if speaker in self._transacts:
            self._give_up()
        elif response.closed and unread:  # the server did not read the later commands
            self._attempt(speaker, b"".join([later.data for later in unread]))

    def _give_up(self) -> None:
        """Abandon the sequence and close its connections.

        On a new connection, the remaining commands would run in the wrong transaction state, and
        might leave a transaction open for the next input.
        """
        self._gave_up = True
        for speaker, unread in self._unread.items():
            self._server.hang_up(speaker)
            while unread:
                unread.pop().response.given_up = True


def _read_to_marker(
    talk: Connection, marker: markers.Marker, marker_text: bytes, response: Response
) -> None:
    """Read up to the marker's reply, and record whether the command had no reply or several."""
    if marker.is_reply(response.reply, marker_text):
        response.reply, response.trouble = None, "no reply"
        return
    for _ in range(MOST_REPLIES):
        if marker.is_reply(talk.read(), marker_text):
            return
        response.trouble = "more than one reply"
