"""The boofuzz request graph: logins, commands on each data type, and a transaction.

Only the boofuzz process imports this module. Each frame is built from separate fields, so that
counts, lengths, line ends, names and arguments are all mutated.
"""

from __future__ import annotations

from typing import Any

from boofuzz import Block, Bytes, Delim, Group, Request, Size, Static

from fuzzfarm.targets.kv.checks.wire import PASSWORD, PREFIX

MOST_BYTES = 20_000
"""The maximum size of an argument. Servers use a different code path above 16 KiB."""
COUNTS = (b"0", b"-1", b"1", b"2", b"7", b"11", b"1048576", b"1048577", b"2147483647", b"+3")
"""The element counts that a frame may announce instead of the correct one."""
HUGE = (b"4294967296", b"9223372036854775807", b"-9223372036854775809", b"", b"03", b"3 ")
"""Element counts that overflow or are not valid integers."""
NAMES = (b"", b"get", b"GET\0", b"G E T", b"%s%n", b"\xff" * 64, b"?" * 20_000)
"""Unusual and invalid command names."""
NUMBERS = (
    b"0",
    b"-1",
    b"9223372036854775807",
    b"-9223372036854775808",
    b"9223372036854775808",
    b"1e400",
    b"nan",
    b"-inf",
    b"0x10",
    b" 1",
    b"",
)
"""Extreme and invalid values for numeric arguments."""


def build(session: Any) -> None:
    """Add all requests to the session's graph. Most follow a login, and some do not."""
    login = command("login", b"AUTH", PASSWORD)
    wrong = command("wrong", b"AUTH", b"default", b"guess")
    requests = [
        command("ping", b"PING", b"hello"),
        command("get", b"GET", key(b"s")),
        command("set", b"SET", key(b"s"), b"text", b"PX", b"60000"),
        command("mset", b"MSET", key(b"s"), b"1", key(b"p"), b"2"),
        command("append", b"APPEND", key(b"s"), b"more"),
        command("count", b"INCRBY", key(b"n"), b"3"),
        command("hash", b"HSET", key(b"h"), b"field", b"text"),
        command("list", b"RPUSH", key(b"l"), b"1", b"2"),
        command("range", b"LRANGE", key(b"l"), b"0", b"-1"),
        command("sorted", b"ZADD", key(b"z"), b"1.5", b"member"),
        command("stream", b"XADD", key(b"x"), b"*", b"field", b"text"),
        command("delete", b"DEL", key(b"s"), key(b"h")),
    ]
    multi, run = command("multi", b"MULTI"), command("exec", b"EXEC")
    session.connect(login)
    session.connect(wrong)
    session.connect(wrong, requests[0])
    session.connect(requests[1])
    for request in requests:
        session.connect(login, request)
    session.connect(login, multi)
    session.connect(multi, requests[2])
    session.connect(requests[2], run)


def key(name: bytes) -> bytes:
    """Return a key name with the prefix that fuzzfarm may write to."""
    return PREFIX + name


def command(name: str, *words: bytes) -> Request:
    """Return the boofuzz request for one command: `*N`, then the length and bytes of each word."""
    number = b"%d" % len(words)
    count = Group("count", [number, *COUNTS, *HUGE], number)
    parts = [part for index, word in enumerate(words) for part in _word(index, word)]
    return Request(name, children=(Static("kind", b"*"), count, Delim("end", "\r\n"), *parts))


def _word(index: int, word: bytes) -> list[Any]:
    """Return the boofuzz fields of one word. The word at index 0 is the command name."""
    if index == 0:
        text = [Group("name", [word, *NAMES], word)]
    elif word.startswith(PREFIX):
        text = [Static("own", PREFIX), _value(word[len(PREFIX) :])]
    else:
        text = [_value(word)]
    block = f"word{index}"
    return [
        Static(f"sign{index}", b"$"),
        Size(f"size{index}", block, output_format="ascii"),
        Delim(f"end{index}", "\r\n"),
        Block(block, children=text),
        Static(f"behind{index}", b"\r\n"),
    ]


def _value(word: bytes) -> Bytes:
    return Bytes("text", word, max_len=MOST_BYTES, fuzz_values=[*NUMBERS, b"x" * 17_000])
