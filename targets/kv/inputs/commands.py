"""Reads a server's own description of its commands from `COMMAND DOCS` and `COMMAND`.

Only commands on the data of a single database are ever sent. `is_sent` decides which those are.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.toolkit.wire.resp_client import Refusal, Reply

GROUPS: Final = frozenset(
    {
        "string",
        "hash",
        "list",
        "set",
        "sorted-set",
        "stream",
        "geo",
        "bitmap",
        "hyperloglog",
        "generic",
        "transactions",
    }
)
"""The command groups that work on data. All others administer, replicate, publish or run code."""
NEVER: Final = frozenset(
    {
        # These affect whole databases or other servers.
        "migrate",
        "move",
        "swapdb",
        "flushdb",
        "flushall",
        "dump",
        "restore",
        "restore-asking",
        "object",  # these expose the internal encoding
        "wait",
        "waitaof",  # these concern replication
        "pfdebug",
        "pfselftest",
        "xsetid",  # these are internal tools
        "xinfo help",
        "xgroup help",
        "randomkey",
        "lolwut",
    }
)
"""The commands that are never sent although their group is allowed."""
NOT_SENT: Final = frozenset({"destination-db", "auto-id"})
"""The arguments that are never generated, because they select another database or make the reply
nondeterministic.
"""
WRITES: Final = b"write"
Ask = Callable[..., Reply]
"""A function that sends the words of one command to a server and returns the reply."""

COMPATIBLE: Final = "compatible"
"""The name for another product, which reports the Redis version that it imitates."""


@dataclasses.dataclass(frozen=True, slots=True)
class Argument:
    """A node in the argument tree of a command, as `COMMAND DOCS` describes it."""

    name: str
    kind: str
    """The argument type: `key`, `string`, `integer`, `double`, `pattern`, `unix-time`,
    `pure-token`, `oneof` or `block`.
    """
    token: bytes = b""
    optional: bool = False
    multiple: bool = False
    repeats_token: bool = False
    since: tuple[int, ...] = ()
    parts: tuple[Argument, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Command:
    """The description of one command. `words` holds its name and any subcommand name."""

    words: tuple[bytes, ...]
    group: str
    arguments: tuple[Argument, ...]
    since: tuple[int, ...] = ()
    flags: frozenset[bytes] = frozenset()
    tips: frozenset[bytes] = frozenset()

    @property
    def name(self) -> str:
        """The full name of the command, such as `XGROUP CREATE`."""
        return b" ".join(self.words).decode("ascii", "replace")

    @property
    def writes(self) -> bool:
        """Whether the command may modify keys."""
        return WRITES in self.flags

    @property
    def blocks(self) -> bool:
        """Whether the command may block until another client acts."""
        return b"blocking" in self.flags


Table = Mapping[str, Command]
"""A mapping from upper-case command names to commands."""


def is_sent(group: str, name: str) -> bool:
    """Return whether the command with this group and lower-case name may be sent to a server."""
    return group in GROUPS and name not in NEVER and name.partition(" ")[0] not in NEVER


def command_of(words: Sequence[bytes], commands: Mapping[str, Command]) -> Command | None:
    """Return the command or subcommand that `words` invokes, or None if it is not in `commands`."""
    name = words[0].decode("latin-1").upper()
    found = commands.get(name)
    if found is None and len(words) > 1:
        found = commands.get(f"{name} {words[1].decode('latin-1').upper()}")
    return found


def ask(server: Ask) -> dict[str, Command]:
    """Query a server for the commands that may be sent. The result is empty if it lists none."""
    docs, table = server(b"COMMAND", b"DOCS"), server(b"COMMAND")
    if not isinstance(docs, list) or not isinstance(table, list):
        return {}
    facts = dict(_facts(table))
    found = {}
    for name, about in _pairs(docs):
        for command in _commands((name,), _record(about), facts):
            found[command.name] = command
    return found


_described: Final[dict[tuple[str, tuple[int, ...]], dict[str, Command]]] = {}


def of_release(server: Ask) -> dict[str, Command]:
    """Return the commands of a server without modules, cached by release as the reply is long."""
    release = version_of(server)
    if not release[1] or release not in _described:
        _described[release] = ask(server)
    return _described[release]


def version_of(server: Ask) -> tuple[str, tuple[int, ...]]:
    """Return the name and version that a server reports, such as `("valkey", (9, 1, 2))`.

    Both are empty if the server rejects INFO.
    """
    answer = server(b"INFO", b"SERVER")
    if not isinstance(answer, bytes) or isinstance(answer, Refusal):
        return "", ()
    lines = dict(line.split(":", 1) for line in answer.decode().splitlines() if ":" in line)
    if "valkey_version" in lines:
        return "valkey", numbers(lines["valkey_version"])
    products = {name for name in lines if name.endswith("_version")}
    family = COMPATIBLE if products - {"redis_version", "gcc_version"} else "redis"
    return family, numbers(lines.get("redis_version", ""))


def numbers(version: str) -> tuple[int, ...]:
    """Parse a version such as `7.2.4`. Return an empty tuple if it is not numeric."""
    parts = version.split(".")
    return tuple(map(int, parts)) if all(part.isdecimal() for part in parts) else ()


def _commands(
    words: tuple[str, ...], about: Mapping[str, Any], facts: Mapping[str, Sequence[Any]]
) -> Iterator[Command]:
    """Yield the command if it may be sent, or its subcommands if it has any."""
    subcommands = about.get("subcommands")
    if subcommands:
        for name, inner in _pairs(subcommands):
            yield from _commands((*words, name.partition("|")[2] or name), _record(inner), facts)
        return
    name, group = " ".join(words).lower(), _text(about.get("group", b""))
    if not is_sent(group, name):
        return
    fact = facts.get("|".join(words).lower(), ())
    yield Command(
        tuple(word.upper().encode() for word in words),
        group,
        tuple(map(_argument, about.get("arguments", ()))),
        numbers(_text(about.get("since", b""))),
        frozenset(fact[2]) if len(fact) > 2 else frozenset(),
        frozenset(fact[7]) if len(fact) > 7 else frozenset(),
    )


def _argument(values: Any) -> Argument:
    about = _record(values)
    flags = about.get("flags", ())
    return Argument(
        _text(about["name"]),
        _text(about["type"]),
        about.get("token", b""),
        b"optional" in flags,
        b"multiple" in flags,
        b"multiple_token" in flags,
        numbers(_text(about.get("since", b""))),
        tuple(map(_argument, about.get("arguments", ()))),
    )


def _facts(table: Sequence[Any]) -> Iterator[tuple[str, Sequence[Any]]]:
    """Yield the name and `COMMAND` entry of each command and subcommand (`xgroup|create`)."""
    for entry in table:
        if isinstance(entry, list) and entry:
            yield _text(entry[0]).lower(), entry
            if len(entry) > 9 and isinstance(entry[9], list):
                yield from _facts(entry[9])


def _pairs(flat: Sequence[Any]) -> Iterator[tuple[str, Any]]:
    for name, value in zip(flat[::2], flat[1::2], strict=False):
        yield _text(name), value


def _record(flat: Sequence[Any]) -> dict[str, Any]:
    return dict(_pairs(flat))


def _text(word: Any) -> str:
    return word.decode("utf-8", "replace") if isinstance(word, bytes) else str(word)
