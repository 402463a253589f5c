"""The state machine that sends commands to a store and compares each reply with the model."""

from __future__ import annotations

import functools
from collections.abc import Callable, Container, Mapping, Sequence
from typing import ClassVar, Final, Protocol

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition, rule

from fuzzfarm.targets.kv.checks.compare import Terms, difference
from fuzzfarm.targets.kv.checks.exchanges import Attempt, Exchange
from fuzzfarm.targets.kv.checks.machine.keys import Keys
from fuzzfarm.targets.kv.checks.machine.model import COMMANDS, answer
from fuzzfarm.targets.kv.checks.wording import mismatch, violation
from fuzzfarm.targets.kv.inputs.dialog import Send
from fuzzfarm.targets.kv.inputs.values import FEW, LONG
from fuzzfarm.targets.kv.subjects.connections import dialect_of
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.remarks import leave_out
from fuzzfarm.targets.toolkit.wire.resp_client import Reply, is_unknown
from fuzzfarm.targets.toolkit.world.clock import Clock

KEYS: Final = FEW
BIG: Final = b"<70000 bytes>"
"""A placeholder for a value of more than 64 KiB, a common buffer size."""
SHORT_MS: Final = 20
_VALUES: Final = st.sampled_from((b"1", b"2", b"a", b"b", b"", b"\0\xff", b"-5", LONG * 3, BIG))
_NUMBERS: Final = st.sampled_from((b"1", b"-1", b"2", b"9223372036854775807", b"-100"))
_INDEXES: Final = st.sampled_from((b"0", b"-1", b"1", b"-2", b"5", b"-5"))
_NAMES: Final = st.sampled_from((b"f", b"g", b"i\0"))
_SECONDS: Final = st.sampled_from((b"100", b"1000", b"5000", b"0", b"-1"))
_KEYS: Final = st.sampled_from(KEYS)
_ARGUMENTS: Final[Mapping[str, st.SearchStrategy[bytes]]] = {
    **{"key": _KEYS, "value": _VALUES, "number": _NUMBERS, "place": _INDEXES, "name": _NAMES},
    **{"seconds": _SECONDS, "score": st.sampled_from((b"1", b"2", b"-1"))},
}
_FORMS: Final[Mapping[bytes, str]] = {
    **dict.fromkeys((b"GET", b"GETDEL", b"STRLEN", b"INCR", b"TYPE", b"PERSIST"), "key"),
    **dict.fromkeys((b"PTTL", b"HGETALL", b"HLEN", b"LPOP", b"RPOP", b"LLEN"), "key"),
    **dict.fromkeys((b"SMEMBERS", b"SCARD", b"ZCARD"), "key"),
    **dict.fromkeys((b"SETNX", b"GETSET", b"APPEND"), "key value"),
    **dict.fromkeys((b"INCRBY", b"DECRBY"), "key number"),
    **dict.fromkeys((b"DEL", b"EXISTS", b"MGET"), "key key"),
    **dict.fromkeys((b"HGET", b"HEXISTS", b"SISMEMBER", b"ZSCORE"), "key name"),
    **dict.fromkeys((b"RPUSH", b"LPUSH"), "key value value"),
    **dict.fromkeys((b"SADD", b"SREM", b"ZREM", b"HDEL"), "key name name"),
    **dict.fromkeys((b"LRANGE", b"LTRIM", b"ZRANGE"), "key place place"),
    b"MSET": "key value key value",
    b"RENAME": "key key",
    b"EXPIRE": "key seconds",
    b"HSET": "key name value",
    b"HMSET": "key name value name value",
    b"LINDEX": "key place",
    b"LSET": "key place value",
    b"ZADD": "key score name score name",
}
"""The argument types of each command. SET and PEXPIRE are generated separately."""
_FILLERS: Final = (b"HSET", b"HMSET", b"RPUSH", b"SADD", b"ZADD", b"MSET", b"EXPIRE")
_SET_OPTIONS: Final = st.sampled_from(
    (
        (),
        (),
        (b"NX",),
        (b"XX",),
        (b"KEEPTTL",),
        (b"GET",),
        (b"XX", b"GET"),
        (b"EX", b"100"),
        (b"PX", b"100000"),
        (b"EX", b"1000", b"NX"),
    )
)
SLACK_MS: Final = 2000
"""The tolerated difference between the clocks of the store and the model."""
_TERMS: Final = {
    b"HGETALL": Terms(pairs=True),
    b"SMEMBERS": Terms(unordered=True),
}
_WRITES: Final = st.sampled_from(
    (
        (b"SETNX", b"2"), (b"SET", b"2", b"NX"), (b"SET", b"2", b"XX"), (b"SET", b"2"),
        (b"SET", b"2", b"KEEPTTL"), (b"INCR",), (b"APPEND", b"2"), (b"GETSET", b"2"),
        (b"HSET", b"f", b"2"), (b"RPUSH", b"2"), (b"SADD", b"2"), (b"ZADD", b"1", b"f"),
        (b"RENAME", b"c"), (b"PERSIST",), (b"HDEL", b"f"), (b"LPOP",), (b"SREM", b"2"),
    )
)  # fmt: skip
"""Write commands without their key, which is inserted after the command name."""
LENGTHS: Final = {
    **{"string": b"STRLEN", "hash": b"HLEN", "list": b"LLEN", "set": b"SCARD", "zset": b"ZCARD"}
}


class StoreAccess(Protocol):
    """The interface through which the state machine uses a server or another store."""

    def ask(self, *words: bytes) -> Reply:
        """Send one command and return its reply."""

    def clear(self) -> None:
        """Remove all keys that the check uses."""


def words(known: Container[bytes] = COMMANDS) -> st.SearchStrategy[tuple[bytes, ...]]:
    """Return a strategy for the `known` commands with arguments, favouring those that add data."""
    plain = [
        st.tuples(st.just(name), *(_ARGUMENTS[kind] for kind in form.split()))
        for name, form in _FORMS.items()
        if name in known
        for _ in range(3 if name in _FILLERS else 1)
    ]
    set_ = st.builds(
        lambda key, value, options: (b"SET", key, value, *options), _KEYS, _VALUES, _SET_OPTIONS
    )
    return st.one_of(*[set_] * 4, *plain)


@functools.cache
def _one_of(keys: tuple[bytes, ...]) -> st.SearchStrategy[bytes]:
    return st.sampled_from(keys)


def prefixed(command: Sequence[bytes], prefix: bytes) -> list[bytes]:
    """Return the command with `prefix` added to each of its keys."""
    kinds = _FORMS.get(command[0], "key").split()  # SET and PEXPIRE have one key, which comes first
    keys = {index for index, kind in enumerate(kinds, 1) if kind == "key"}
    return [prefix + word if index in keys else word for index, word in enumerate(command)]


class Steps(RuleBasedStateMachine):
    """A state machine that runs commands on a few keys and lets time pass between them."""

    commands: ClassVar[st.SearchStrategy[tuple[bytes, ...]]]
    make: ClassVar[Callable[[], tuple[StoreAccess, Clock]]]
    lacks: ClassVar[set[bytes]]
    """The commands, and SET options, that the store has rejected as unknown."""

    def __init__(self) -> None:
        super().__init__()
        self._commands: list[Send] = []
        """The commands so far, without those that only inspect their effects."""
        self._story: list[Exchange | str] = []
        attempts.record(Attempt(lambda: self._commands, lambda: self._story))
        self.store, self.clock = self.made()
        self.begin()
        self.keys = Keys()
        self.slowest_ms = 0
        """The duration of the slowest command, which limits how precisely expiry times are
        known."""

    def made(self) -> tuple[StoreAccess, Clock]:
        """Return the store under test and its clock."""
        return type(self).make()

    def begin(self) -> None:
        """Remove the keys of the previous test case."""
        self.store.clear()

    @rule(data=st.data(), count=st.integers(1, 6))
    def talk(self, data: st.DataObject, count: int) -> None:
        """Run `count` generated commands."""
        for _ in range(count):
            self.do(data.draw(self.commands))

    def do(self, command: tuple[bytes, ...]) -> None:
        """Run one command, and then check the type, time to live and length of its keys."""
        if self.holds(command):
            for key in {word: None for word in command[1:3] if word in KEYS}:
                length = LENGTHS.get(self.keys.kind(key), b"EXISTS")
                looks = (b"TYPE", b"PTTL", length)
                # A store without these commands shows the effect of a write only with GET.
                if not sum(self.holds((look, key), behind=command[0]) for look in looks):
                    self.holds((b"GET", key), behind=command[0])

    def repeat(self, command: tuple[bytes, ...]) -> None:
        """Run a command of an earlier test case, with the wait that has followed it there."""
        if command[0] != b"PEXPIRE":
            self.do(command)
        elif self.holds(command) and int(command[2]) <= SHORT_MS:
            self._outwait(int(command[2]))

    def _outwait(self, ms: int) -> None:
        self.clock.wait(ms + 2)
        self._story.append(f"{ms + 2} ms later")

    @precondition(lambda self: any(self.keys.kind(key) != "none" for key in KEYS))
    @rule(data=st.data(), ms=st.just(100_000) | st.integers(2, SHORT_MS), write=_WRITES)
    def end(self, data: st.DataObject, ms: int, write: tuple[bytes, ...]) -> None:
        """Set an expiry on a key, and write to it either long before or just after it expires."""
        there = tuple(key for key in KEYS if self.keys.kind(key) != "none")
        key = data.draw(_one_of(there))
        self.holds((b"PEXPIRE", key, b"%d" % ms))
        if ms > SHORT_MS:
            pass
        elif self.clock.exact:
            self.clock.wait(ms - 1)
            self.holds((b"EXISTS", key, key), behind=b"PEXPIRE")
            self.clock.wait(1)
        else:
            self._outwait(ms)
        self.do((write[0], key, *write[1:]))

    @precondition(lambda self: self.clock.exact)
    @rule(seconds=st.sampled_from((1, 99, 100, 1000, 10_000)))
    def wait(self, seconds: int) -> None:
        """Advance the virtual clock by `seconds`."""
        self.clock.wait(seconds * 1000)

    def holds(self, command: Sequence[bytes], behind: bytes = b"") -> bool:
        """Send a command, and raise Violation if the reply differs from the model's.

        Return False if the store does not know the command or is allowed to reject it. `behind`
        names the earlier command whose effect is being checked.
        """
        form = b" ".join((command[0], *command[3:4])) if command[0] == b"SET" else command[0]
        dialect = dialect_of(self.store)
        if command[0] == b"DEL" and not dialect.deletes_many:
            command = command[:2]
        if form in self.lacks or not dialect.takes(command):
            return False
        self.keys.now_ms = self.clock()
        sent = command
        if BIG in command:
            sent = [b"x" * 70_000 if word == BIG else word for word in command]
        self._story.append(Exchange(tuple(sent)))
        if not behind:
            self._commands.append(Send(tuple(command)))
        reply = self.send_command(sent)
        exchange = Exchange(tuple(sent), reply)
        self._story.pop()
        if not (behind or is_unknown(reply)):
            self._story.append(exchange)
        self.slowest_ms = max(self.slowest_ms, self.clock() - self.keys.now_ms)
        if is_unknown(reply):
            self.lacks.add(form)
            leave_out(form.decode())
            return False
        if self.refuses(sent, reply):
            return False
        expected = answer(self.keys, sent)
        if type(reply) is type(expected) and reply == expected and not isinstance(reply, list):
            return True
        near = Terms(slack=SLACK_MS + self.slowest_ms if command[0] == b"PTTL" else 0)
        found = difference(reply, expected, _TERMS.get(command[0], near))
        if found:
            name = command[0].decode()
            where = f"{name} behind {behind.decode()}" if behind else name
            shown = b" ".join(word[:40] for word in command).decode("latin-1")
            if behind:
                self._story.append(exchange)
            error = violation(
                f"machine: {where}: {found}",
                f"compared with the model at `{shown}`",
                expected=expected,
                actual=reply,
            )
            raise mismatch(error, reply, expected)
        return True

    def send_command(self, words: Sequence[bytes]) -> Reply:
        """Send a command to the store and return its reply."""
        return self.store.ask(*words)

    def refuses(self, _command: Sequence[bytes], _reply: Reply) -> bool:
        """Return whether the reply is a permitted rejection, which leaves the model unchanged."""
        return False


assert set(COMMANDS) == {*_FORMS, b"SET", b"PEXPIRE"}
