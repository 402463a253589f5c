"""The commands of a server as it describes them itself: `COMMAND DOCS` and `COMMAND`.

Only what works on the data of one database is ever sent: `is_sent` is the one list of it.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.kv.talk import Refusal, Reply

GROUPS: Final = frozenset(
    {
        *("string", "hash", "list", "set", "sorted-set", "stream", "geo", "bitmap"),
        *("hyperloglog", "generic", "transactions"),
    }
)
"""Groups of commands that work on data. All others administer, replicate, publish or run code."""
NEVER: Final = frozenset(
    {
        *("migrate", "move", "swapdb", "flushdb", "flushall"),  # they reach beyond the database
        *("dump", "restore", "restore-asking", "object"),  # about the form in memory
        *("wait", "waitaof"),  # about replicas
        *("pfdebug", "pfselftest", "xsetid"),  # tools of the server's own developers
        *("xinfo help", "xgroup help"),
        *("randomkey", "lolwut"),
    }
)
"""Commands of these groups that are never sent all the same."""
NOT_SENT: Final = frozenset({"destination-db", "auto-id"})
"""Names of arguments that lead out of the database, or that no two servers answer alike."""
WRITES: Final = b"write"
Ask = Callable[..., Reply]
"""Function from the words of a command to a server's reply."""


@dataclasses.dataclass(frozen=True, slots=True)
class Argument:
    """A node of a command's argument tree, with the words that `COMMAND DOCS` uses."""

    name: str
    kind: str
    """`key`, `string`, `integer`, `double`, `pattern`, `unix-time`, `pure-token`, `oneof`,
    `block`."""
    token: bytes = b""
    optional: bool = False
    multiple: bool = False
    repeats_token: bool = False
    since: tuple[int, ...] = ()
    parts: tuple[Argument, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Command:
    """Facts about one command of a server. `words` are its name, with that of a subcommand."""

    words: tuple[bytes, ...]
    group: str
    arguments: tuple[Argument, ...]
    since: tuple[int, ...] = ()
    flags: frozenset[bytes] = frozenset()
    tips: frozenset[bytes] = frozenset()

    @property
    def name(self) -> str:
        """`XGROUP CREATE`."""
        return b" ".join(self.words).decode("ascii", "replace")

    @property
    def writes(self) -> bool:
        """Whether it may change keys."""
        return WRITES in self.flags

    @property
    def blocks(self) -> bool:
        """Whether its reply may wait for another client."""
        return b"blocking" in self.flags


Table = Mapping[str, Command]
"""Commands by name, in capital letters."""


def is_sent(group: str, name: str) -> bool:
    """Whether the farm ever sends a command of this group and name (small letters)."""
    return group in GROUPS and name not in NEVER and name.partition(" ")[0] not in NEVER


def command_of(words: Sequence[bytes], commands: Mapping[str, Command]) -> Command | None:
    """The command that these words are, with its subcommand; None: none that is sent."""
    name = words[0].decode("latin-1").upper()
    found = commands.get(name)
    if found is None and len(words) > 1:
        found = commands.get(f"{name} {words[1].decode('latin-1').upper()}")
    return found


def ask(server: Ask) -> dict[str, Command]:
    """The commands that a server has and that are sent; empty when it does not tell."""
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
    """The commands of a server that nobody gave modules to: each release is asked once in a
    process, as its answer is long."""
    release = version_of(server)
    if not release[1] or release not in _described:
        _described[release] = ask(server)
    return _described[release]


def version_of(server: Ask) -> tuple[str, tuple[int, ...]]:
    """Name and version of a server, as it says: `("valkey", (9, 1, 2))`; an unknown one says
    nothing."""
    said = server(b"INFO", b"SERVER")
    if not isinstance(said, bytes) or isinstance(said, Refusal):
        return "", ()
    lines = dict(line.split(":", 1) for line in said.decode().splitlines() if ":" in line)
    if "valkey_version" in lines:
        return "valkey", numbers(lines["valkey_version"])
    return "redis", numbers(lines.get("redis_version", ""))


def numbers(version: str) -> tuple[int, ...]:
    """`7.2.4` as numbers; empty for what is none."""
    parts = version.split(".")
    return tuple(map(int, parts)) if all(part.isdecimal() for part in parts) else ()


def _commands(
    words: tuple[str, ...], about: Mapping[str, Any], facts: Mapping[str, Sequence[Any]]
) -> Iterator[Command]:
    """The command, or its subcommands if it has some."""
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


def _argument(told: Any) -> Argument:
    about = _record(told)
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
    """Name → what `COMMAND` tells, of subcommands (`xgroup|create`) too."""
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
