"""Plays a dialog to a server: every command with what shows at once that something went wrong.

After each command goes a marker (see `markers`), so that a missing reply, or one too many,
is seen there and not ten commands later. Behind a write the keys that it names are looked at: most
bugs answer well, and leave a wrong key behind.
"""

from __future__ import annotations

import contextlib
import dataclasses
import time
from collections.abc import Mapping, Sequence
from typing import Final, Protocol

from fuzzfarm.targets.kv import dialog, markers
from fuzzfarm.targets.kv.dialog import Send, Step, Wait
from fuzzfarm.targets.kv.sendable import may_wait
from fuzzfarm.targets.kv.shared import Shared
from fuzzfarm.targets.kv.talk import Closed, Hung, Malformed, Reply, encode
from fuzzfarm.targets.kv.values import NAMES

MOST_LOOKED_AT: Final = 3
"""Keys of a command that are looked at."""
MOST_REPLIES: Final = 20
"""Replies to one command after which no more are read."""
MOST_HUNG: Final = 2
"""Commands in a row without a reply in time, each of them some seconds, behind which none is
expected."""
UNANSWERED: Final = "no reply in time"
LENGTHS: Final[Mapping[bytes, bytes]] = {
    **{b"s": b"STRLEN", b"h": b"HLEN", b"l": b"LLEN", b"t": b"SCARD", b"z": b"ZCARD"},
    **{b"x": b"XLEN", b"p": b"STRLEN"},
}
"""First letter of a key → the command that tells its length."""
LOOKS: Final = (b"EXISTS", b"TYPE", b"PTTL")
"""Question about each key behind a write, before that for its length."""
_OPENS: Final = (b"MULTI",)
_ENDS: Final = (b"EXEC", b"DISCARD")


class Connection(Protocol):
    """Speaker of a dialog: what is said by one client, and heard."""

    resp3: bool
    """Whether a frame came that only RESP3 has."""

    def send(self, data: bytes) -> None:
        """Send bytes. Closed or Hung."""

    def read(self) -> Reply:
        """The next reply. Closed, Hung or Malformed."""


class Server(Protocol):
    """Server that a dialog is played to."""

    def talk(self, speaker: int) -> Connection:
        """The connection of a speaker, opened when first needed."""

    def hang_up(self, speaker: int) -> None:
        """Close the connection of a speaker; the next `talk` is another one."""

    def ask(self, *words: bytes) -> Reply:
        """The reply to one command, over a connection that no dialog uses."""

    def clear(self) -> None:
        """Empty it. Violation when it is dead."""

    def examine(self) -> tuple[str, str]:
        """Fault of the server itself, empty for none, and the last lines that it
        printed."""

    def rest(self) -> None:
        """Do nothing with it for a while."""


@dataclasses.dataclass(slots=True)
class Heard:
    """Answer of a server to one command."""

    reply: Reply = None
    trouble: str = ""
    """Defect that is one whatever the reply should be, in words; empty: none."""
    looks: list[Reply] = dataclasses.field(default_factory=list)
    """Replies to `LOOKS` and the length, for each key."""
    closed: bool = False
    """The server closed the connection behind the reply."""
    resp3: bool = False
    """A frame came that only RESP3 has, for which nobody asked."""
    given_up: bool = False
    """Nobody waited for the reply: a connection was lost, with a transaction on it."""


@dataclasses.dataclass(slots=True)
class _Sent:
    """A command whose reply was not read yet."""

    heard: Heard
    data: bytes
    mark: bytes
    looks: int


class Player:
    """Plays one dialog. `writes` tells whether a command may change keys, `blocks` whether it may
    wait; `prefix` goes before the names of keys."""

    def __init__(
        self,
        server: Server,
        writes: frozenset[bytes],
        blocks: frozenset[bytes],
        now_s: float,
        prefix: bytes = b"",
    ) -> None:
        self._server = server
        self._marker = server.marker() if isinstance(server, Shared) else markers.USUAL
        self._writes = writes
        self._blocks = blocks
        self._now_s = now_s
        self._prefix = prefix
        self._unread: dict[int, list[_Sent]] = {}
        self._buffers: dict[int, list[bytes]] = {}
        self._queued: dict[int, set[bytes]] = {}
        """Speakers within a transaction, and the keys that it names."""
        self._waits: set[int] = set()
        """Speakers whose last command may wait for another client."""
        self._transacts: set[int] = set()
        """Speakers who began a transaction at any time."""
        self._gave_up = False
        self._hung = 0
        """Commands in a row that had no reply in time."""

    def play(self, steps: Sequence[Step]) -> list[Heard]:
        """Answers heard at each step; none at one where time passes."""
        heard = []
        speaker = 0
        for number, step in enumerate(steps):
            heard.append(Heard())
            if isinstance(step, Wait):
                self._hear_all()
                time.sleep(step.ms / 1000)
                speaker = 0
                continue
            if step.speaker != speaker:
                self._hear_all()
                speaker = step.speaker
            if self._gave_up:
                heard[-1].given_up = True
            else:
                self._say(step, heard[-1], number)
        self._waits.clear()
        self._hear_all()
        for late in self._queued:
            self._server.hang_up(late)
        return heard

    def _say(self, step: Send, heard: Heard, number: int) -> None:
        words = dialog.at(step.words, self._now_s)
        name = words[0].upper()
        keys = [word for word in words[1:] if word in NAMES]
        if self._prefix:
            words = [self._prefix + word if word in NAMES else word for word in words]
        data = [encode(words)]
        mark, looks = b"", 0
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
            mark = b"#%d" % number
            data.append(self._marker.request(mark))
            if (name in self._writes or name in _ENDS) and not dialog.life_ms(words):
                for key in dict.fromkeys(keys[:MOST_LOOKED_AT]):
                    named = self._prefix + key
                    data += [encode((look, named)) for look in (*LOOKS, LENGTHS[key[:1]])]
                    looks += len(LOOKS) + 1
        sent = _Sent(heard, b"".join(data), mark, looks)
        self._unread.setdefault(step.speaker, []).append(sent)
        self._buffers.setdefault(step.speaker, []).append(sent.data)
        if name in self._blocks and may_wait(words):
            self._waits.add(step.speaker)
        else:
            self._waits.discard(step.speaker)

    def _hear_all(self) -> None:
        """Send what was said, and read all replies but that to a last command which waits: a server
        with threads has done only what it has answered."""
        for speaker, buffer in self._buffers.items():
            if buffer:
                self._attempt(speaker, b"".join(buffer))
                buffer.clear()
        for speaker, unread in self._unread.items():
            while len(unread) > (speaker in self._waits):
                self._hear(speaker, unread)
            if unread:
                # A reply to another client says that the server has read the command by now.
                self._server.ask(self._marker.command)

    def _attempt(self, speaker: int, data: bytes) -> None:
        with contextlib.suppress(Closed):  # it is told where the first reply is missing
            self._server.talk(speaker).send(data)

    def _hear(self, speaker: int, unread: list[_Sent]) -> None:
        """Read the replies to the oldest command. Nobody waits any more for a server that hangs on
        one connection after the other."""
        sent = unread.pop(0)
        heard, got = sent.heard, False
        if self._hung == MOST_HUNG:
            heard.trouble = UNANSWERED
            return
        try:
            talk = self._server.talk(speaker)
            talk.resp3 = False  # a connection outlives a dialog
            heard.reply = talk.read()
            got = True
            if sent.mark:
                _to_the_mark(talk, self._marker, sent.mark, heard)
            heard.looks = [talk.read() for _ in range(sent.looks)]
            heard.resp3 = talk.resp3
            self._hung = 0
            return
        except Malformed as error:
            heard.trouble = f"what comes is no reply: {error}"
        except Hung:
            heard.trouble = UNANSWERED
            self._hung += 1
        except Closed:
            heard.closed = True
            if not got:
                heard.trouble = "the connection is closed instead of a reply"
        self._server.hang_up(speaker)
        self._queued.pop(speaker, None)
        if speaker in self._transacts:
            self._give_up()
        elif heard.closed and unread:  # what came behind was not read by the server
            self._attempt(speaker, b"".join([later.data for later in unread]))

    def _give_up(self) -> None:
        """End the dialog. On a new connection, its rest would be within a transaction where it is
        not meant to be, and might leave one open for the next dialog."""
        self._gave_up = True
        for speaker, unread in self._unread.items():
            self._server.hang_up(speaker)
            while unread:
                unread.pop().heard.given_up = True


def _to_the_mark(talk: Connection, marker: markers.Marker, mark: bytes, heard: Heard) -> None:
    """Read up to the reply to the marker after the command."""
    if marker.is_reply(heard.reply, mark):
        heard.reply, heard.trouble = None, "no reply"
        return
    for _ in range(MOST_REPLIES):
        if marker.is_reply(talk.read(), mark):
            return
        heard.trouble = "more than one reply"
