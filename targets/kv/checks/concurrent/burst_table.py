"""The conditional writes that get bursts, each with the commands of the model that judge it."""

from __future__ import annotations

import dataclasses
from typing import Final


@dataclasses.dataclass(frozen=True, slots=True)
class Burst:
    """The commands for one key. In each, `KEY` stands for that, and `N` for a client's number.

    A command that the model lacks is followed by `=` and the command that has the same replies.
    """

    name: str
    command: str
    """The command that all clients send at once."""
    before: tuple[str, ...] = ()
    """The commands that prepare the key. One that has `N` is sent for each client."""
    after: str = "GET KEY"
    """The command that reads the key afterwards, if any."""
    first: str = ""
    """The command that the first client sends instead, if any."""
    has_winner: bool = True
    """Whether exactly one client gets a reply other than nil or 0."""


_SET: Final = ("SET KEY 0",)
_SOURCES: Final = ("SET KEY:N N =",)
_HAS_MEMBER: Final = "SISMEMBER KEY m"
BURSTS: Final = (
    Burst("SETNX", "SETNX KEY N"),
    Burst("SET NX", "SET KEY N NX"),
    Burst("SET NX with a time to live", "SET KEY N NX EX 1000"),
    Burst("SET XX", "SET KEY N XX", _SET, first="DEL KEY", has_winner=False),
    Burst("SET GET", "SET KEY N GET", _SET, has_winner=False),
    Burst("SET", "GET KEY", _SET, first="SET KEY N", has_winner=False),
    Burst("MSETNX", "MSETNX KEY N = SETNX KEY N"),
    Burst("GETSET", "GETSET KEY N", _SET, has_winner=False),
    Burst("GETDEL", "GETDEL KEY", _SET),
    Burst("DEL", "DEL KEY", _SET),
    Burst("UNLINK", "UNLINK KEY = DEL KEY", _SET),
    Burst("INCR", "INCR KEY", has_winner=False),
    Burst("INCRBY", "INCRBY KEY N", _SET, has_winner=False),
    Burst("DECR", "DECR KEY = DECRBY KEY 1", _SET, has_winner=False),
    Burst("APPEND", "APPEND KEY N", has_winner=False),
    Burst("RENAMENX", "RENAMENX KEY:N KEY = SETNX KEY N", _SOURCES),
    Burst("COPY", "COPY KEY:N KEY = SETNX KEY N", _SOURCES),
    Burst("EXPIRE NX", "EXPIRE KEY 1000 NX = SETNX KEY N", ("SET KEY 0 =",), after=""),
    Burst("PERSIST", "PERSIST KEY = DEL KEY", ("SET KEY 0 EX 1000",), after=""),
    Burst("HSETNX", "HSETNX KEY f N = SETNX KEY N", after="HGET KEY f = GET KEY"),
    Burst("HSET", "HSET KEY f N", after="HGET KEY f"),
    Burst("HDEL", "HDEL KEY f", ("HSET KEY f 0",), after="HGET KEY f"),
    Burst("HINCRBY", "HINCRBY KEY f 1 = INCR KEY", after="HGET KEY f = GET KEY", has_winner=False),
    Burst("SADD", "SADD KEY m", after=_HAS_MEMBER),
    Burst("SREM", "SREM KEY m", ("SADD KEY m",), after=_HAS_MEMBER),
    Burst("ZADD NX", "ZADD KEY NX N m = SETNX KEY N", after="ZSCORE KEY m = GET KEY"),
    Burst("LPOP", "LPOP KEY", ("RPUSH KEY 0",), after="LLEN KEY"),
)
