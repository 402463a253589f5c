"""A fast connection to the reference server, for the few commands that the machine repeats.

Commands and replies still pass through RESP, but each distinct short one is parsed only once.
"""

from __future__ import annotations

import functools
from typing import Final

from fuzzfarm.targets.kv.reference import session
from fuzzfarm.targets.kv.subjects.reference_in_process import Embedded
from fuzzfarm.targets.resp.inputs.frames import Frame
from fuzzfarm.targets.resp.reference.parser import Decoder
from fuzzfarm.targets.toolkit.wire.resp_client import Replies, Reply, encode

SHORT_BYTES: Final = 512


class Direct(Embedded):
    """The reference server for a client that sends only whole commands, and changes no reply."""

    def ask(self, *words: bytes) -> Reply:
        """Send one command and return its reply."""
        if sum(map(len, words)) > SHORT_BYTES:
            return super().ask(*words)
        data = session.encode(self.talk(0).session.answer(_frame(words)))
        return _reply(data) if len(data) > SHORT_BYTES else _short_reply(data)


@functools.lru_cache(2048)
def _frame(words: tuple[bytes, ...]) -> Frame:
    (frame,) = Decoder().feed(encode(words))
    return frame


def _reply(data: bytes) -> Reply:
    replies = Replies()
    replies.feed(data)
    reply = replies.read()
    assert replies.is_empty, "one command has one reply"
    return reply


_short_reply: Final = functools.lru_cache(1024)(_reply)
