"""Decides which bytes may be sent, so that no mutation spells a command beyond data access.

There are two rules, because a server may find commands in unexpected positions. First, each
complete frame must name a command in `KEYS`, or have a name that no server could have. Second, the
bytes must nowhere contain the name of a command that administers, replicates, flushes, connects to
another host or runs code.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv.checks.safe_steps import MAX_BYTES
from fuzzfarm.targets.kv.checks.wire import PREFIX
from fuzzfarm.targets.kv.checks.wire.requests import ParsedRequests

_FIRST: Final = slice(0, 1)
_NONE: Final = slice(0, 0)
KEYS: Final[Mapping[bytes, slice]] = {
    **dict.fromkeys((b"GET", b"SET", b"APPEND", b"INCRBY", b"HSET", b"RPUSH", b"LRANGE"), _FIRST),
    **dict.fromkeys((b"ZADD", b"XADD"), _FIRST),
    **{b"MSET": slice(0, None, 2), b"DEL": slice(0, None)},
    **dict.fromkeys((b"PING", b"AUTH", b"MULTI", b"EXEC"), _NONE),
}
"""The commands that may be sent, each with the slice of its arguments that are keys."""
NEVER: Final = (
    b"ACL", b"AOF", b"ASKING", b"CLIENT", b"CLUSTER", b"COMMAND", b"CONFIG", b"DEBUG", b"DUMP",
    b"EVAL", b"FAILOVER", b"FCALL", b"FLUSH", b"FUNCTION", b"LATENCY", b"MEMORY", b"MIGRATE",
    b"MODULE", b"MONITOR", b"MOVE", b"OBJECT", b"PUBLISH", b"PUBSUB", b"QUIT", b"READONLY",
    b"READWRITE", b"REPL", b"RESET", b"RESTORE", b"ROLE", b"SAVE", b"SCRIPT", b"SELECT",
    b"SELFTEST", b"SHUTDOWN", b"SLAVE", b"SLOWLOG", b"SUBSCRIBE", b"SWAPDB", b"SYNC", b"WAIT",
    b"XSETID",
)  # fmt: skip
"""Parts of the names of forbidden commands. They are matched anywhere, ignoring case."""
_LETTERS: Final = re.compile(rb"[A-Za-z]{3,}")
_LINE: Final = re.compile(rb"(?i)(?:" + b"|".join(KEYS) + rb")[ \t\"']")
"""A pattern for the start of an allowed command in inline form, anywhere in the data."""
_NAME: Final = re.compile(rb"[0-9A-Za-z_.|:-]{1,64}")
"""A pattern for anything that a server could have as a command name."""
_INLINE: Final = re.compile(rb"""[\w.|-]{2}[A-Za-z](?:[ \t\v\f]|\r[^\n])|["']""")
"""A pattern for any inline command: a name before an argument, or a quote, in which escapes can
spell any name.

It applies everywhere, because a server may resume reading at any byte.
"""
_CLAIM: Final = re.compile(rb"([*$]) *\+?0*([0-9]{1,20})")
"""A pattern for the count or length that a frame announces. Servers allocate for it in advance."""
_READS: Final = (b"GET", b"LRANGE")
_WORD_BYTES: Final = 64
_CLIENT_BYTES: Final = 1 << 16


def may_be_sent(data: bytes, commands: Sequence[Sequence[bytes]]) -> bool:
    """Return whether a client's bytes, and the commands parsed from them, obey both rules."""
    return _are_listed(commands) and not any(map(_spells, set(_LETTERS.findall(data))))


def _are_listed(commands: Sequence[Sequence[bytes]]) -> bool:
    """Return whether each command is in `KEYS` or has a name that no server could have."""
    return all(words[0].upper() in KEYS or not _NAME.fullmatch(words[0]) for words in commands)


@functools.lru_cache(1024)
def _spells(letters: bytes) -> bool:
    """Return whether a run of letters contains the name of a forbidden command."""
    upper = letters.upper()
    return any(name in upper for name in NEVER)


def keys_of(commands: Sequence[Sequence[bytes]]) -> set[bytes]:
    """Return the keys that the commands name."""
    return {key for words in commands for key in words[1:][KEYS.get(_name(words), _NONE)]}


def _name(words: Sequence[bytes]) -> bytes:
    """Return a command's name as a server written in C may read it: up to a zero byte."""
    return words[0].partition(b"\0")[0].upper()


def is_own(data: bytes, parsed: ParsedRequests) -> bool:
    """Return whether the bytes are safe for a user's server.

    However a server parses them, they must name only fuzzfarm's keys and must not try a password.
    """
    if parsed.ragged or _LINE.search(data) or _INLINE.search(data):
        return False
    names = [_name(words) for words in parsed.possible]
    if b"AUTH" in names or not _are_listed([(name,) for name in names]):
        return False
    return all(key.startswith(PREFIX) for key in keys_of(parsed.possible))


def load_bytes(clients: Sequence[tuple[bytes, ParsedRequests]]) -> int | None:
    """Return an upper estimate of the memory that an input needs, or None if that is too much."""
    claims = [claim for data, _ in clients for claim in _CLAIM.findall(data)]
    claimed = sum(int(number) * (_WORD_BYTES if sign == b"*" else 1) for sign, number in claims)
    reads = sum(_name(words) in _READS for _, parsed in clients for words in parsed.possible)
    sent = sum(len(data) for data, _ in clients)
    # Buffers grow by doubling, and each read can return all that was written.
    load = 2 * (claimed + sent) + reads * sent + len(clients) * _CLIENT_BYTES
    return load if load <= MAX_BYTES else None
