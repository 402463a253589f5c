"""The `replies` check: a redis-py client returns the right value for every well-formed reply.

A reply in a documented form must not cause an exception or lose data. The returned value must not
depend on the parser, on asyncio, on a transaction or on a preceding push. `decode_responses` may
only turn bytes into strings. Protocol versions must agree where redis-py documents that: the
default must return the RESP2 value, and `legacy_responses=False` must make both versions equal.

Malformed replies are not sent, because redis-py guarantees nothing about its callbacks for them.
"""

from __future__ import annotations

import collections
import dataclasses
import reprlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.resp.checks import rules
from fuzzfarm.targets.resp.inputs.frames import (
    NULL,
    Array,
    Bulk,
    Frame,
    Integer,
    Push,
    Simple,
    encode,
)
from fuzzfarm.targets.resp.subjects.redis_py import reply_input
from fuzzfarm.targets.resp.subjects.redis_py.catalogue.exchange import CallAndReply, leaves, older
from fuzzfarm.targets.resp.subjects.redis_py.clients import Clients, Way
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

WAYS: Final = (Way(2), Way(3), Way(None), Way(2, unified=True), Way(3, unified=True))
PAIRS: Final = (
    (Way(2, unified=True), Way(3, unified=True), "RESP3 has another unified value than RESP2"),
    (Way(2), Way(None), "the default has another value than RESP2"),
)
UNIFIED: Final = frozenset(
    (
        b"ZDIFF", b"ZINTER", b"ZRANGE", b"ZRANGEBYSCORE", b"ZREVRANGE", b"ZREVRANGEBYSCORE",
        b"ZUNION", b"ZPOPMAX", b"ZPOPMIN", b"BZPOPMAX", b"BZPOPMIN", b"ZRANK", b"ZREVRANK",
        b"ZSCAN", b"ZRANDMEMBER", b"HRANDFIELD", b"BLPOP", b"BRPOP", b"ZMPOP", b"BZMPOP",
        b"XREAD", b"XREADGROUP", b"XREADGROUP CLAIM", b"LCS", b"STRALGO", b"ACL CAT",
        b"CLIENT TRACKINGINFO", b"COMMAND", b"ACL GETUSER", b"ACL LOG", b"CLUSTER LINKS",
        b"SENTINEL MASTER", b"SENTINEL MASTERS", b"SENTINEL SENTINELS", b"SENTINEL SLAVES",
        b"GEOPOS", b"GEOSEARCH", b"GEORADIUS", b"GEORADIUSBYMEMBER", b"FUNCTION LIST",
        b"MEMORY STATS", b"ACL LIST", b"ACL USERS", b"ACL GENPASS", b"ACL WHOAMI",
        b"CLIENT GETNAME", b"GEOHASH",
    )
)  # fmt: skip
"""The commands listed in the tables of redis-py's page "Migrate to Unified Responses"."""
STEPS: Final = {
    "decode": "decode_responses",
    "asynchronous": "asyncio",
    "hiredis": "the parser in C",
    "pipelined": "a transaction",
}
_WORDING: Final = {
    PAIRS[0][2]: "RESP3 and RESP2 return different values with legacy_responses=False",
    PAIRS[1][2]: "the default client returns a different value than protocol=2",
    "it depends on decode_responses": "decode_responses=True does not just turn bytes into strings",
    "it depends on asyncio": "the asyncio client returns a different value than the blocking one",
    "it depends on the parser in C": "hiredis returns a different value than the Python parser",
    "it depends on a transaction": "the command returns a different value in a transaction",
    "it depends on a push before it": "a push message before the reply changes the returned value",
}
"""The wording for the last part of each crash key that `_require_equal` makes."""
CHANGES: Final[tuple[tuple[str, ...], ...]] = (
    ("decode",),
    ("asynchronous",),
    ("hiredis",),
    ("pipelined",),
    ("asynchronous", "hiredis"),
    ("decode", "hiredis"),
    ("decode", "asynchronous"),
    ("asynchronous", "pipelined"),
)
"""Sequences of client options. They are enabled one at a time, so a finding names its cause."""
ERRORS: Final = (
    "ERR unknown command 'x'", "ERR", "WRONGTYPE Operation against a key", "NOAUTH x.", "OOM x",
    "MOVED 3999 127.0.0.1:6381", "MOVED 3999 :6381", "MOVED 3999 ::1:6381", "NOPERM x", "BUSY",
    "ASK 3999 127.0.0.1:6381", "ASK 3999 host.example:6381", "NOSCRIPT No matching script.",
    "LOADING Redis is loading the dataset in memory", "READONLY You can't write.", "EXECABORT x",
    "MASTERDOWN Link with MASTER is down", "CLUSTERDOWN Hash slot not served", "TRYAGAIN x",
    "CROSSSLOT Keys in request don't hash to the same slot", "WRONGPASS invalid", "UNHEARD x",
    "ERR max number of clients reached", "ERR invalid password", "NOREPLICAS x", "MISCONF x",
)  # fmt: skip
PUSHES: Final = (
    Push((Bulk(b"invalidate"), Array((Bulk(b"k"),)))),
    Push((Bulk(b"invalidate"), NULL)),
    Push((Bulk(b"message"), Bulk(b"c"), Bulk(b"\xff"))),
    Push((Bulk(b"pmessage"), Bulk(b"*"), Bulk(b"c"), Bulk(b"m"))),
    Push((Bulk(b"smessage"), Bulk(b"c"), Bulk(b"m"))),
    Push((Bulk(b"subscribe"), Bulk(b"c"), Integer(1))),
    Push((Bulk(b"MIGRATING"), Integer(1), Integer(10), Array((Bulk(b"1"),)))),
    Push((Bulk(b"MIGRATED"), Integer(2), Array((Bulk(b"1"),)))),
    Push((Bulk(b"FAILING_OVER"), Integer(3), Integer(10), Array((Bulk(b"1"),)))),
    Push((Bulk(b"FAILED_OVER"), Integer(4), Array((Bulk(b"1"),)))),
    Push((Bulk(b"unheard-of"), Bulk(b"x"))),
)
"""Push messages to send before a reply.

Some announce maintenance, so the connection is dropped afterwards.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Case:
    """One test case: a command and its reply, with an optional error reply and preceding pushes."""

    name: str
    exchange: CallAndReply
    error: str
    pushes: tuple[Frame, ...]
    text: bool
    """Whether the whole reply is valid UTF-8 and `decode_responses` applies to it."""


class Read(NamedTuple):
    """The value that one client returned for the reply of a test case."""

    way: Way
    value: Any
    pushes: tuple[Frame, ...] = ()


class Asked(NamedTuple):
    """A call of one client. It is also the facts of a reply that the client has not understood."""

    case: Case
    way: Way
    pushes: tuple[Frame, ...] = ()


class Loss(NamedTuple):
    """The facts of a value that has a wrong type or size, or lacks these strings and numbers."""

    case: Case
    read: Read
    lost: Sequence[object] = ()


class Difference(NamedTuple):
    """The facts of two clients that return different values."""

    case: Case
    left: Read
    right: Read


class _Code(str):
    """Source code, which a note shows without quotes."""

    __slots__ = ()

    def __repr__(self) -> str:
        return str(self)


def check(data: bytes, clients: Clients) -> None:
    """Generate a reply from `data`, and raise Violation if a client returns a wrong value for it.

    Exceptions that the client does not document propagate and count as crashes.
    """
    answer = reply_input.read(data)
    if answer is None:
        return
    name, command, draw = answer
    base = draw.integer(0, len(WAYS) - 1)
    change = draw.choice(CHANGES)
    error = draw.choice(ERRORS) if draw.chance(0.08) else ""
    pushes = (draw.choice(PUSHES),) if draw.chance(0.15) else ()
    exchange = command(draw)
    if not clients.supports(exchange):
        return
    case = Case(name.decode(), exchange, error, pushes, _is_text(exchange))
    note("command", lambda: call_text(exchange))
    with rules.REPLY_DATA:
        if error:
            _require_error(clients, case, WAYS[base])
            return
        values = {way: _value(clients, case, way) for way in WAYS if clients.can(way)}
        for way, value in values.items():
            _require_whole(clients, case, Read(way, value))
    for left, right, what in PAIRS:
        if left in values and right in values and (name in UNIFIED or not left.unified):
            _require_equal(
                clients, case, Read(left, values[left]), Read(right, values[right]), what
            )
    if WAYS[base] in values:
        _require_change(clients, case, Read(WAYS[base], values[WAYS[base]]), change)


def _require_change(clients: Clients, case: Case, first: Read, change: tuple[str, ...]) -> None:
    """Raise Violation if the options in `change` or a preceding push change the returned value."""
    before = first
    for step in change:
        other = dataclasses.replace(before.way, **{step: True})
        undecodable = step == "decode" and not case.text
        if not clients.can(other) or undecodable or (other.pipelined and case.exchange.read):
            break
        changed = Read(other, _value(clients, case, other))
        if step == "decode":
            before = Read(before.way, _decoded(before.value))
        _require_equal(clients, case, before, changed, f"it depends on {STEPS[step]}")
        before = changed
    way = first.way
    if case.pushes and way.protocol == 3:
        after_push = _value(clients, case, way, case.pushes)
        clients.forget(way)
        what = "it depends on a push before it"
        _require_equal(clients, case, first, Read(way, after_push, case.pushes), what)


def _value(clients: Clients, case: Case, way: Way, pushes: tuple[Frame, ...] = ()) -> Any:
    """Return the client's value for the reply. Raise Violation if the client rejects the reply."""
    try:
        return _ask(clients, case, way, pushes)
    except clients.errors.RedisError as error:
        violation = Violation(
            "the client rejects a well-formed reply",
            f"{type(error).__name__}: {error}",
            check=f"replies: {case.name}",
            key=f"replies: {case.name}: refuses a well-formed reply: {type(error).__name__}",
            facts=Asked(case, way, pushes),
        )
        raise rules.REPLY_DATA.broken(violation) from error


def _ask(clients: Clients, case: Case, way: Way, pushes: tuple[Frame, ...] = ()) -> Any:
    exchange = case.exchange

    def call(client: Any) -> Any:
        if exchange.read is not None:
            return exchange.read(client)
        return getattr(client, exchange.method)(*exchange.arguments, **exchange.options)

    replies = encoded(clients, case, way, pushes)
    try:
        return clients.ask(way, call, replies)
    except BaseException:
        attempts.record(Asked(case, way, pushes))
        _note_reply(clients, case, way, pushes)
        raise


def encoded(clients: Clients, case: Case, way: Way, pushes: tuple[Frame, ...]) -> list[bytes]:
    """Return the bytes with which the server answers each command of this client."""
    exchange = case.exchange
    resp2 = clients.speaks_resp2(way)
    null = b"$-1\r\n" if resp2 else b"_\r\n"

    def wire(frame: Frame) -> bytes:
        return encode(frame, null)

    frame: Frame = exchange.reply
    if resp2:
        frame = older(exchange.older or frame)
    answer = b"-%b\r\n" % case.error.encode() if case.error else wire(frame)
    if way.pipelined:
        # The client sends MULTI, the command and EXEC together, and each gets one reply.
        return [wire(Simple("OK")), wire(Simple("QUEUED")), b"*1\r\n" + answer]
    before = b"".join(map(wire, pushes))
    return [before + answer, *(wire(older(part) if resp2 else part) for part in exchange.more)]


def _note_reply(clients: Clients, case: Case, way: Way, pushes: tuple[Frame, ...] = ()) -> None:
    """Note the bytes that one client received.

    Up to eight clients read each reply, so only those involved in a failure are noted.
    """
    note(f"reply received by {way}", lambda: b"".join(encoded(clients, case, way, pushes)))


def call_text(exchange: CallAndReply) -> _Code:
    """Return the client call of an exchange as Python code."""
    options = (f"{name}={value!r}" for name, value in exchange.options.items())
    arguments = ", ".join((*map(repr, exchange.arguments), *options))
    return _Code(exchange.read_as or f"client.{exchange.method}({arguments})")


def _require_error(clients: Clients, case: Case, way: Way) -> None:
    """Raise Violation unless an error reply raises a RedisError, with the right redirect target."""
    if not clients.can(way):
        return
    try:
        value = _ask(clients, case, way)
    except clients.errors.RedisError as error:
        slot = getattr(error, "slot_id", None)
        if slot is not None and (slot, getattr(error, "port", None)) != (3999, 6381):
            raise Violation(
                "the exception for a cluster redirect has the wrong slot or port",
                check="replies",
                key="replies: an error tells another node",
                expected={"slot_id": 3999, "port": 6381},
                actual={"slot_id": slot, "port": getattr(error, "port", None)},
                facts=Asked(case, way),
            ) from error
        return
    _note_reply(clients, case, way)
    raise Violation(
        "the client returns a value for an error reply instead of raising",
        case.name,
        check="replies",
        key="replies: an error is not raised",
        actual=value,
        facts=Asked(case, way),
    )


def _require_whole(clients: Clients, case: Case, read: Read) -> None:
    """Raise Violation unless the value has the documented type and all the data of the reply."""
    exchange = case.exchange
    value = read.value

    def violation(summary: str, detail: str, *, key: str, lost: Sequence[object] = ()) -> Violation:
        _note_reply(clients, case, read.way)
        start = f"replies: {case.name}"
        return Violation(
            summary,
            detail,
            check=start,
            key=f"{start}: {key}",
            actual=value,
            facts=Loss(case, read, lost),
        )

    if exchange.kinds and type(value) not in exchange.kinds and value is not None:
        found = type(value).__name__
        raise violation(
            "the returned value has an undocumented type",
            f"{found} instead of {' or '.join(kind.__name__ for kind in exchange.kinds)}",
            key=f"a {found} is not documented",
        )
    if exchange.size is not None and (value is None or len(value) != exchange.size):
        raise violation(
            "the returned value has the wrong number of entries",
            f"expected {exchange.size}",
            key="another number of entries",
        )
    kept = leaves(exchange.reply) if exchange.kept is None else exchange.kept
    missing = collections.Counter(map(_plain, kept))
    missing.subtract(map(_plain, _parts(value)))
    lost = [word for word, times in missing.items() if times > 0]
    if lost:
        raise violation(
            "the returned value lacks data from the reply",
            f"missing {lost[:3]}",
            key="loses a part of the reply",
            lost=lost,
        )


def _require_equal(clients: Clients, case: Case, left: Read, right: Read, what: str) -> None:
    """Raise Violation unless `right` has the same value as `left`. `what` ends the crash key."""
    if not _same(left.value, right.value):
        for read in (left, right):
            _note_reply(clients, case, read.way, read.pushes)
        violation = Violation(
            _WORDING[what],
            _first_difference(left.value, right.value),
            check=f"replies: {case.name}",
            key=f"replies: {case.name}: {what}",
            expected=left.value,
            actual=right.value,
            facts=Difference(case, left, right),
        )
        raise rules.CLIENT_MODES.broken(violation)


def _first_difference(expected: Any, actual: Any, path: str = "value") -> str:
    """Describe where two values first differ, which a report may cut out of long values.

    >>> _first_difference({"a": [1, b"2"]}, {"a": [1, 2.0]})
    "value['a'][1] is 2.0, not b'2'"
    """
    keys: Iterable[Any] = ()
    if isinstance(expected, dict) and isinstance(actual, dict):
        if missing := [key for key in expected if key not in actual]:
            return f"{path} has no key {missing[0]!r}"
        keys = expected
    elif isinstance(expected, list | tuple) and type(actual) is type(expected):
        keys = range(len(expected)) if len(expected) == len(actual) else ()
    for key in keys:
        if not _same(expected[key], actual[key]):
            return _first_difference(expected[key], actual[key], f"{path}[{key!r}]")
    if type(actual) is not type(expected) and isinstance(expected, dict | list | tuple | set):
        return f"{path} has the type {type(actual).__name__}, not {type(expected).__name__}"
    return f"{path} is {reprlib.repr(actual)}, not {reprlib.repr(expected)}"


def _same(left: Any, right: Any) -> bool:
    """Return whether two values are equal and have the same types at every level."""
    if type(left) is not type(right):
        return False
    if isinstance(left, dict):
        if list(map(repr, left)) != list(map(repr, right)):
            return bool(left == right)
        return all(_same(left[key], right[key]) for key in left)
    if isinstance(left, list | tuple):
        return len(left) == len(right) and all(map(_same, left, right))
    return bool(left == right)


def _decoded(value: Any) -> Any:
    """Return `value` with all bytes in it decoded to strings."""
    match value:
        case bytes():
            return value.decode()
        case dict():
            return {_decoded(key): _decoded(part) for key, part in value.items()}
        case list() | tuple() | set() | frozenset():
            return type(value)(map(_decoded, value))
        case _:
            return value


def _parts(value: Any) -> Iterator[object]:
    """Yield every string and number in `value`, including dictionary keys."""
    match value:
        case dict():
            for key, part in value.items():
                yield key
                yield from _parts(part)
        case list() | tuple() | set() | frozenset():
            for part in value:
                yield from _parts(part)
        case bytes() | str() | int() | float():
            yield value


def _plain(value: object) -> object:
    """Normalize a scalar to a number if possible, else a string.

    RESP2 sends many numbers as text.
    """
    if isinstance(value, bytes):
        value = value.decode("utf-8", "replace")
    if isinstance(value, str):
        for kind in (int, float):
            try:
                value = kind(value)
                break
            except ValueError:
                continue
    if isinstance(value, float):
        return int(value) if value.is_integer() else repr(value)
    return value


def _is_text(exchange: CallAndReply) -> bool:
    if not exchange.decodes:
        return False
    try:
        for part in leaves(exchange.reply):
            if isinstance(part, bytes):
                part.decode()
    except UnicodeDecodeError:
        return False
    return True
