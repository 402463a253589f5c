"""The scenarios that start a user's server with a configuration from its entry."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import shlex
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.kv.checks import exchanges
from fuzzfarm.targets.kv.checks.exchanges import Facts
from fuzzfarm.targets.kv.checks.stress import configurable_server, memory
from fuzzfarm.targets.kv.checks.stress.load import Batch, flood
from fuzzfarm.targets.kv.reference.session import password_of
from fuzzfarm.targets.kv.subjects.login import must_accept
from fuzzfarm.targets.kv.subjects.servers import watching
from fuzzfarm.targets.kv.subjects.started_server import Started
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.settings_tables import COMMAND_LINE, read
from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings, filled
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Refusal, Talk, encode

SECRET: Final = "fuzzfarm-secret"


@dataclasses.dataclass(frozen=True, slots=True)
class _Setup:
    """How a server gets the configuration of a scenario. Every text may have placeholders."""

    arguments: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """Further words at the end of the server's command."""
    environment: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    files: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    commands: tuple[str, ...] = ()
    """The commands to send after the start, for each algorithm or tenant."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Compression(_Setup):
    algorithms: tuple[str, ...] = ("default",)
    """The values of `{algorithm}`."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Tenants(_Setup):
    login: tuple[str, ...] = ("AUTH {tenant} {password}",)
    """The commands that bind a connection to a tenant. Each must be answered with OK."""
    key: str = "{key}"
    """The name under which a tenant stores a key."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Memory(_Setup):
    limit_mib: int = memory.LIMIT_MIB
    """The limit that the server gets, as `{limit_mib}` or `{limit_bytes}`."""


def is_configured(name: str, entry: ServerSettings) -> bool:
    """Return whether a scenario gets its configuration from the entry, and not by CONFIG SET."""
    return name in ("compression", "tenants") or (name == "memory" and name in entry.scenarios)


def run(name: str, entry: ServerSettings, scale: float) -> str:
    """Run a scenario and return its measurements. Raise FarmError if its table is malformed."""
    where = f"[{TABLE}.{entry.name.removesuffix(f'.{entry.port}')}.scenarios.{name}]"
    if name not in entry.scenarios:
        return f"left out: add {where} with the commands that the scenario needs"
    if name == "tenants":
        return _tenants(entry, read(_Tenants, entry.scenarios[name], where), scale)
    if name == "memory":
        return _memory(entry, read(_Memory, entry.scenarios[name], where), where)
    setup, items = read(_Compression, entry.scenarios[name], where), []
    for algorithm in setup.algorithms:
        values = {"algorithm": algorithm}
        with (
            scenario.separately(algorithm),
            _started(entry, setup, values, f"compression, {algorithm}") as server,
        ):
            _send(server.connect(), entry, setup.commands, values)
            items.append(configurable_server.round_trip(server, algorithm, scale))
    return ", ".join(items)


def _memory(entry: ServerSettings, setup: _Memory, where: str) -> str:
    if not 1 <= setup.limit_mib <= memory.MOST_MIB:
        raise FarmError(f"{where}: set limit_mib to a number from 1 to {memory.MOST_MIB}")
    values = {"limit_mib": str(setup.limit_mib), "limit_bytes": str(setup.limit_mib << 20)}
    with _started(entry, setup, values, "memory") as server:
        _send(server.connect(), entry, setup.commands, values)
        return memory.memory(server, setup.limit_mib, is_redis=False)


@contextlib.contextmanager
def _started(
    entry: ServerSettings, setup: _Setup, values: Mapping[str, str], step: str
) -> Iterator[Started]:
    """Run a server with the scenario's configuration, whose report explains a failure."""

    def joined(own: Mapping[str, Any], more: Mapping[str, Any]) -> dict[str, Any]:
        return {key: filled(str(it), values) for key, it in {**own, **more}.items()}

    changed = dataclasses.replace(
        entry,
        command=tuple(filled(it, values) for it in (*entry.command, *setup.arguments)),
        environment=joined(entry.environment, setup.environment),
        files=joined(entry.files, setup.files),
    )
    server = Started(changed)
    try:
        with watching(server, step=f"stress: {step}"), server.reporter.watch():
            yield server
    finally:
        server.stop()


def _words(command: str, values: Mapping[str, str]) -> list[bytes]:
    try:
        return [filled(word, values).encode() for word in shlex.split(command)]
    except ValueError as error:
        raise FarmError(f"the scenario's command {command!r} is malformed: {error}") from None


def _send(
    talk: Talk, entry: ServerSettings, commands: tuple[str, ...], values: Mapping[str, str]
) -> None:
    with contextlib.closing(talk):
        for command in commands:
            must_accept(entry, talk.ask(*_words(command, values)), repr(command), "scenarios")


def _tenants(entry: ServerSettings, setup: _Tenants, scale: float) -> str:
    """Have 10 tenants write at once, and then try to read each other's keys."""
    names = [f"shop.example-{number}" for number in range(configurable_server.TENANTS)]
    logins = {
        it: {"tenant": it, "password": password_of(SECRET, it.encode()).decode()} for it in names
    }
    writes = max(10, int(configurable_server.WRITES * scale))

    def key(tenant: str, name: object) -> bytes:
        return filled(setup.key, {"tenant": tenant, "key": f"t{name}"}).encode()

    def entered(tenant: str, exchanges: Iterator[Batch]) -> Iterator[Batch]:
        yield from ((encode(_words(it, logins[tenant])), b"+OK\r\n", 1) for it in setup.login)
        yield from exchanges

    # Only its owner writes the last key, so that it shows a shared store whatever the order is.
    own = {
        it: [(key(it, n), f"{n} of {it}".encode()) for n in (*range(writes), it)] for it in names
    }
    with _started(entry, setup, {"secret": SECRET}, "tenants") as server:
        for values in logins.values():
            _send(server.connect(), entry, setup.commands, values)
            _send(Talk(server.address), entry, setup.login, values)
        writing = [entered(it, configurable_server.written(pairs)) for it, pairs in own.items()]
        flood(server, writing, "tenants")
        with scenario.separately(), server.reporter.watch():
            reading = [entered(it, configurable_server.read(pairs)) for it, pairs in own.items()]
            flood(server, reading, "tenants, read back")
        for reader, owner in itertools.permutations(names, 2):
            stolen = {"tenant": owner, "password": logins[reader]["password"]}
            for login in (logins[reader], stolen, None):
                with scenario.separately():
                    _require_hidden(server, setup, login, owner, *own[owner][-1])
    return f"{configurable_server.TENANTS} tenants, {writes:,} keys each, all isolated"


def _require_hidden(
    server: Started,
    setup: _Tenants,
    login: Mapping[str, str] | None,
    owner: str,
    key: bytes,
    value: bytes,
) -> None:
    commands = [tuple(_words(it, login)) for it in setup.login] if login else []
    # A server may disconnect a client that it rejects.
    with contextlib.closing(Talk(server.address)) as talk, contextlib.suppress(Closed):
        story = [exchanges.Exchange(words, talk.ask(*words)) for words in commands]
        if talk.ask(b"GET", key) == value:
            is_tenant = story and not any(isinstance(it.reply, Refusal) for it in story)
            who = "another tenant" if is_tenant else "a client without valid credentials"
            stolen = exchanges.Exchange((b"GET", key), value)
            facts = Facts("(nil), or an error", [f"{owner} has set the key", *story, stolen])
            summary = f"stress: tenants: {who} can read a tenant's key"
            raise Violation(summary, key.decode(), facts=facts)
