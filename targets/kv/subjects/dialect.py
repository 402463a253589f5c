"""Finds out which part of the Redis protocol a user's server supports.

Every probe uses a connection of its own, and names only the probe's keys, so it is safe on a server
that holds other data.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import re
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.targets.kv.checks import markers
from fuzzfarm.targets.kv.subjects.free_memory import optional
from fuzzfarm.targets.toolkit.remarks import leave_out
from fuzzfarm.targets.toolkit.wire.resp_client import (
    UNKNOWN,
    Closed,
    Hung,
    Malformed,
    Refusal,
    Reply,
    Talk,
    encode,
    is_unknown,
)

Connect = Callable[[float], Talk]
"""A function that opens a connection, which waits the given number of seconds for a reply."""
PROBE_S: Final = 1.0
"""Half of the seconds for which a probe waits for a reply."""
NO_SUCH: Final = b"FUZZFARMUNKNOWN"
"""A command that no server has."""
MOST_ARGUMENTS: Final = 6
"""The largest number of arguments that a data command requires."""
_VALUE: Final = b"1"
_SET_OPTIONS: Final = (
    (b"NX",),
    (b"XX",),
    (b"GET",),
    (b"KEEPTTL",),
    (b"EX", b"100"),
    (b"PX", b"100000"),
    (b"EXAT", b"4102444800"),
    (b"PXAT", b"4102444800000"),
)
_WORD: Final = re.compile(rb"[a-z]+")


@dataclasses.dataclass(slots=True)
class Dialect:
    """The features of a server. The defaults describe Redis."""

    marker: markers.Marker | None = markers.USUAL
    pipelines: bool = True
    """Whether the server answers commands that were sent before the previous reply arrived."""
    rejection: bytes | None = UNKNOWN
    """The reply to an unknown command, or None if the server closes the connection instead."""
    closes: bool = False
    """Whether an unknown command ends the connection, with or without a reply."""
    deletes_many: bool = True
    """Whether DEL removes several keys."""
    missing_options: frozenset[bytes] = frozenset()
    """The options of SET that the server rejects."""
    prober: Prober | None = None
    known: dict[bytes, bool] = dataclasses.field(default_factory=dict)
    """For each command that has been tried, whether the server has it."""

    @property
    def is_stepwise(self) -> bool:
        """Whether a command must wait for the previous reply, which could otherwise be lost."""
        return self.closes or not self.pipelines

    @property
    def is_usual(self) -> bool:
        """Whether the checks can use a plain connection."""
        return not self.is_stepwise and is_unknown(Refusal(self.rejection or b""))

    def takes(self, words: Sequence[bytes]) -> bool:
        """Return whether the server supports a command in this form, as far as is known."""
        name = words[0].upper()
        if name == b"SET":
            return not self.missing_options & {word.upper() for word in words[3:]}
        if name == b"DEL":
            return self.deletes_many or len(words) <= 2
        return self.known.get(name, True)

    def lacks(self, name: bytes, reply: Reply, *, closed: bool = False) -> bool:
        """Return whether a reply, or a `closed` connection, means that a command is unknown.

        A server may reject a wrong number of arguments in the same way, so the first rejection of
        each command is checked with other numbers.
        """
        name = name.upper()
        if not closed and is_unknown(reply):
            return True
        if self.prober is None or not self.resembles_rejection(name, reply, closed=closed):
            return False
        if name not in self.known:
            self.known[name] = self.prober.has(name, self)
            if not self.known[name]:
                leave_out(name.decode("latin-1"))
        return not self.known[name]

    def resembles_rejection(self, name: bytes, reply: Reply, *, closed: bool) -> bool:
        """Return whether the server reacted to a command as it does to an unknown one."""
        if closed or self.rejection is None:
            return closed and self.rejection is None
        if not isinstance(reply, Refusal):
            return False
        return is_unknown(reply) or _gist(reply, name) == _gist(self.rejection, NO_SUCH)

    def deletions(self, keys: Sequence[bytes]) -> list[tuple[bytes, ...]]:
        """Return the commands that delete these keys."""
        if self.deletes_many:
            return [(b"DEL", *keys)] if keys else []
        return [(b"DEL", key) for key in keys]


def _read(talk: Talk) -> Reply:
    """Return the next reply. Wait twice, because one wait may have passed in a paused worker."""
    with contextlib.suppress(Hung):
        return talk.read()
    return talk.read()


def _answer(talk: Talk, *words: bytes) -> Reply:
    talk.send(encode(words))
    return _read(talk)


def _gist(error: bytes, name: bytes) -> list[bytes]:
    """Return the first words of an error, without the command's name and arguments."""
    own = error.lower().partition(b"fuzzfarm:")[0]
    return [word for word in _WORD.findall(own) if word != name.lower()][:3]


@dataclasses.dataclass(frozen=True, slots=True)
class Prober:
    """Sends probes to one server."""

    connect: Connect
    prefix: Callable[[], bytes]
    """A function that returns the prefix of this process's keys."""

    @property
    def key(self) -> bytes:
        """The key that probes may write."""
        return self.prefix() + b"probe"

    def exchange(self, *words: bytes) -> Reply:
        """Send one command on a new connection, and return its reply."""
        with contextlib.closing(self.connect(PROBE_S)) as talk:
            return _answer(talk, *words)

    def ask(self, *words: bytes) -> Reply:
        """Return the reply to one command on a new connection, or None if there is no reply."""
        return optional(self.exchange, *words)

    def has(self, name: bytes, dialect: Dialect) -> bool:
        """Return whether any number of arguments gets another reaction than an unknown command.

        Raise Closed if the server no longer accepts connections.
        """
        try:
            for count in (*range(1, MOST_ARGUMENTS + 1), 0):
                with contextlib.closing(self.connect(PROBE_S)) as talk:
                    try:
                        reply, closed = _answer(talk, name, *[self.key] * count), False
                    except Closed:
                        reply, closed = None, True
                    except (Hung, Malformed):
                        return True
                if not dialect.resembles_rejection(name, reply, closed=closed):
                    return True
            return False
        finally:
            self.ask(b"DEL", self.key)

    def dialect(self) -> Dialect:
        """Probe the server, and name the features that it lacks in the run's summary."""
        found = Dialect(markers.of_server(self.exchange), self._pipelines(), prober=self)
        found.rejection, found.closes = self._rejection()
        found.missing_options = frozenset(
            option[0] for option in _SET_OPTIONS if not self._accepts(b"SET", _VALUE, *option)
        )
        found.deletes_many = self._accepts(b"DEL", self.key + b"2")
        exists = self.ask(b"EXISTS", self.key)  # a scenario needs to know this before it starts
        found.known[b"EXISTS"] = not found.lacks(b"EXISTS", exists, closed=exists is None)
        self.ask(b"DEL", self.key)
        if not found.known[b"EXISTS"]:
            leave_out("EXISTS")
        if not found.pipelines:
            leave_out("pipelines")
        if not found.deletes_many:
            leave_out("DEL with several keys")
        if found.missing_options:
            leave_out(f"SET with {b'/'.join(sorted(found.missing_options)).decode()}")
        return found

    def empties(self, command: bytes) -> bool:
        """Return whether a command removes all keys. This is only for private servers."""
        self.ask(b"SET", self.key, _VALUE)
        reply = self.ask(command)
        is_gone = self.ask(b"DEL", self.key) == 0
        return reply == b"OK" and is_gone

    def _accepts(self, name: bytes, *arguments: bytes) -> bool:
        try:
            return not isinstance(self.exchange(name, self.key, *arguments), Refusal)
        except Closed:
            return False
        except (Hung, Malformed):  # this is a defect, which the checks report
            return True

    def _pipelines(self) -> bool:
        with contextlib.closing(self.connect(PROBE_S)) as talk:
            try:
                talk.send(encode((b"DEL", self.key)) * 2)
                return not any(isinstance(_read(talk), Refusal) for _ in range(2))
            except (Closed, Hung, Malformed):
                return False

    def _rejection(self) -> tuple[bytes | None, bool]:
        """Return the reply to an unknown command, and whether the connection ends with it."""
        with contextlib.closing(self.connect(PROBE_S)) as talk:
            try:
                reply = _answer(talk, NO_SUCH, self.key)
            except Closed:
                return None, True
            except (Hung, Malformed):  # this is a defect, which the checks report
                return UNKNOWN, False
            closes = optional(functools.partial(_answer, talk), b"DEL", self.key) is None
        return bytes(reply) if isinstance(reply, Refusal) else UNKNOWN, closes
