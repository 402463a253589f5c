"""One connection to the reference server, which runs commands on the store of its tenant."""

from __future__ import annotations

import hashlib
import hmac
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.kv.reference import hashes, keyspace, strings
from fuzzfarm.targets.kv.reference.arguments import OK, OUT_OF_MEMORY, RefusedError
from fuzzfarm.targets.kv.reference.settings import ReferenceSettings
from fuzzfarm.targets.kv.reference.store import Clock, OutOfMemoryError, TenantStore
from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, Frame, ProtocolError
from fuzzfarm.targets.resp.reference.parser import Decoder, quoted
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.wire.resp_client import Line, Refusal, Reply

Function = Callable[..., Reply]
ANY: Final = 1 << 30
MAX_INPUT: Final = 1 << 20
"""The number of bytes that a connection may buffer without completing a frame."""

COMMANDS: Final[Mapping[bytes, tuple[Function, int, int]]] = {
    b"GET": (strings.get, 1, 1),
    b"SET": (strings.set_, 2, ANY),
    b"SETEX": (strings.setex, 3, 3),
    b"PSETEX": (strings.psetex, 3, 3),
    b"SETNX": (strings.setnx, 2, 2),
    b"GETSET": (strings.getset, 2, 2),
    b"GETDEL": (strings.getdel, 1, 1),
    b"MGET": (strings.mget, 1, ANY),
    b"MSET": (strings.mset, 2, ANY),
    b"MSETNX": (strings.msetnx, 2, ANY),
    b"INCR": (strings.incr, 1, 1),
    b"DECR": (strings.decr, 1, 1),
    b"INCRBY": (strings.incrby, 2, 2),
    b"DECRBY": (strings.decrby, 2, 2),
    b"APPEND": (strings.append, 2, 2),
    b"STRLEN": (strings.strlen, 1, 1),
    b"DEL": (keyspace.delete, 1, ANY),
    b"UNLINK": (keyspace.delete, 1, ANY),
    b"EXISTS": (keyspace.exists, 1, ANY),
    b"TOUCH": (keyspace.exists, 1, ANY),
    b"TYPE": (keyspace.type_, 1, 1),
    b"EXPIRE": (keyspace.expire, 2, ANY),
    b"PEXPIRE": (keyspace.pexpire, 2, ANY),
    b"EXPIREAT": (keyspace.expireat, 2, ANY),
    b"PEXPIREAT": (keyspace.pexpireat, 2, ANY),
    b"EXPIRETIME": (keyspace.expiretime, 1, 1),
    b"PEXPIRETIME": (keyspace.pexpiretime, 1, 1),
    b"TTL": (keyspace.ttl, 1, 1),
    b"PTTL": (keyspace.pttl, 1, 1),
    b"PERSIST": (keyspace.persist, 1, 1),
    b"RENAME": (keyspace.rename, 2, 2),
    b"RENAMENX": (keyspace.renamenx, 2, 2),
    b"KEYS": (keyspace.keys, 1, 1),
    b"DBSIZE": (keyspace.dbsize, 0, 0),
    b"FLUSHDB": (keyspace.flush, 0, 1),
    b"FLUSHALL": (keyspace.flush, 0, 1),
    b"HSET": (hashes.hset, 3, ANY),
    b"HMSET": (hashes.hmset, 3, ANY),
    b"HSETNX": (hashes.hsetnx, 3, 3),
    b"HGET": (hashes.hget, 2, 2),
    b"HMGET": (hashes.hmget, 2, ANY),
    b"HDEL": (hashes.hdel, 2, ANY),
    b"HGETALL": (hashes.hgetall, 1, 1),
    b"HKEYS": (hashes.hkeys, 1, 1),
    b"HVALS": (hashes.hvals, 1, 1),
    b"HLEN": (hashes.hlen, 1, 1),
    b"HEXISTS": (hashes.hexists, 2, 2),
    b"HSTRLEN": (hashes.hstrlen, 2, 2),
}
"""For each command name, its function and its minimum and maximum number of arguments."""


class Tenants:
    """The stores of one server: a single store, or one for each tenant's host name."""

    def __init__(self, settings: ReferenceSettings, clock: Clock) -> None:
        self.settings = settings
        self._clock = clock
        self._stores: dict[bytes, TenantStore] = {}

    def store(self, host: bytes = b"") -> TenantStore:
        """Return the store of a host, and create it if necessary."""
        if faults.on("tenants-by-prefix"):
            host = host[:8]
        found = self._stores.get(host)
        if found is None:
            found = self._stores[host] = TenantStore(self.settings, self._clock)
        return found

    def reap(self) -> int:
        """Run one expiry pass on every store, and return the number of keys removed."""
        return sum(store.reap() for store in self._stores.values())


def password_of(secret: str, host: bytes) -> bytes:
    """Return a tenant's password: the hexadecimal HMAC-SHA256 of its host name under the secret."""
    return hmac.new(secret.encode(), host, hashlib.sha256).hexdigest().encode()


class Session:
    """The state of one connection."""

    def __init__(self, tenants: Tenants) -> None:
        self._tenants = tenants
        self._decoder = Decoder()
        self._pending = 0
        self._store = None if tenants.settings.password else tenants.store()
        self.closed = False

    def receive(self, chunk: bytes) -> bytes:
        """Consume bytes from the client, and return the replies to the commands they complete."""
        replies: list[Reply] = []
        try:
            frames = self._decoder.feed(chunk)
            self._pending = 0 if frames else self._pending + len(chunk)
            self._run(frames, replies)
        except ProtocolError as error:
            self._run(error.frames, replies)
            replies.append(Refusal(f"ERR protocol error: {error}".encode()))
            self._decoder, self._pending = Decoder(), 0
        if self._pending > MAX_INPUT:
            replies.append(Refusal(b"ERR input buffer overflow"))
            self.closed = True
        return b"".join(map(encode, replies))

    def execute(self, given: Sequence[bytes]) -> Reply:
        """Run one command and return its reply."""
        name, arguments = given[0].upper(), given[1:]
        try:
            found = COMMANDS.get(name)
            if found is None and (reply := self._own(name, arguments)) is not None:
                return reply
            if self._store is None:
                return Refusal(b"NOAUTH Authentication required")
            if found is None:
                text = quoted(given[0].decode("utf-8", "replace"))
                return Refusal(f"ERR unknown command '{text}'".encode())
            function, least, most = found
            if not least <= len(arguments) <= most:
                raise _arity(name)
            return function(self._store, *arguments)
        except RefusedError as refused:
            return refused.reply
        except OutOfMemoryError:
            if faults.on("refused-write-says-ok"):
                return OK
            return Refusal(OUT_OF_MEMORY.encode())

    def _run(self, frames: Sequence[Frame], replies: list[Reply]) -> None:
        for frame in frames:
            if not self.closed:
                replies.append(self.answer(frame))

    def answer(self, frame: Frame) -> Reply:
        """Run the command in a decoded frame and return its reply."""
        if not isinstance(frame, Array):
            return Refusal(b"ERR invalid command format")
        given = [item.data for item in frame.items if isinstance(item, Bulk)]
        if not given or not isinstance(frame.items[0], Bulk):
            return Refusal(b"ERR invalid command name" if frame.items else b"ERR empty command")
        return self.execute(given)

    def _own(self, name: bytes, arguments: Sequence[bytes]) -> Reply:
        """Run a connection-level command such as AUTH or PING.

        Return None for any other command.
        """
        match name, len(arguments):
            case b"QUIT", _:
                self.closed = True
                return OK
            case b"AUTH", 1 | 2:
                return self._authenticate(*arguments)
            case b"PING", 0 if self._store is not None:
                return Line(b"PONG")
            case b"PING" | b"ECHO", 1 if self._store is not None:
                return arguments[0]
            case b"SELECT", 1 if self._store is not None:
                return OK if arguments[0] == b"0" else Refusal(b"ERR DB index is out of range")
            case b"INFO", 0 | 1 if self._store is not None:
                return self._info()
            case b"COMMAND", _ if self._store is not None:
                return [command.lower() for command in COMMANDS]
            case b"AUTH" | b"PING" | b"ECHO" | b"SELECT" | b"INFO", _:
                if name == b"AUTH" or self._store is not None:
                    raise _arity(name)
        return None

    def _authenticate(self, *given: bytes) -> Reply:
        settings = self._tenants.settings
        if not settings.password:
            return Refusal(b"ERR AUTH without any password configured")
        host = given[0] if settings.tenants else b""
        if settings.tenants and len(given) == 1:
            raise _arity(b"AUTH")
        right = password_of(settings.password, host)
        if not settings.tenants:
            right = settings.password.encode()
        if not hmac.compare_digest(given[-1], right):
            if faults.on("wrong-password-binds"):
                self._store = self._tenants.store(host)
            return Refusal(b"WRONGPASS invalid password")
        self._store = self._tenants.store(host)
        return OK

    def _info(self) -> bytes:
        assert self._store is not None  # `_own` has checked this
        settings = self._tenants.settings
        return (
            "redis_version:7.2.4\r\nredis_mode:embedded\r\nserver_name:fuzzfarm\r\n"
            f"used_memory:{self._store.used_bytes}\r\nmaxmemory:{settings.memory_bytes}\r\n"
            f"maxmemory_policy:{settings.eviction}\r\n"
        ).encode()


def encode(reply: Reply) -> bytes:
    """Encode a reply in RESP2."""
    match reply:
        case None:
            return b"$-1\r\n"
        case int():
            return b":%d\r\n" % reply
        case Refusal():
            return b"-%b\r\n" % reply
        case Line():
            return b"+%b\r\n" % reply
        case list():
            return b"*%d\r\n%b" % (len(reply), b"".join(map(encode, reply)))
    return b"$%d\r\n%b\r\n" % (len(reply), reply)


def _arity(name: bytes) -> RefusedError:
    text = name.decode("ascii", "replace").lower()
    return RefusedError(f"ERR wrong number of arguments for '{text}' command")
