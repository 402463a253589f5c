"""The entry point of the `stress` suite, which runs a scenario if the subject supports it."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.kv.checks.stress import (
    configurable_server,
    memory,
    python_store,
    users_server,
)
from fuzzfarm.targets.kv.checks.stress.expiry import ends
from fuzzfarm.targets.kv.checks.stress.storm import storm
from fuzzfarm.targets.kv.checks.wording import naming_failures
from fuzzfarm.targets.kv.subjects.dialect import Dialect
from fuzzfarm.targets.kv.subjects.python_client import UNAVAILABLE, OutcomeUnknown, Own
from fuzzfarm.targets.kv.subjects.servers import Pair, Private, watching
from fuzzfarm.targets.kv.subjects.shared_server import Shared
from fuzzfarm.targets.kv.subjects.started_server import Started
from fuzzfarm.targets.support.errors import FarmError, MissingError, one_line
from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Hung, Refusal
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

SCENARIOS: Final = ("storm", "ends", "compression", "tenants", "memory")
NOT_HERE: Final = "left out: this subject cannot be configured for the scenario"


def check(data: bytes, pair: Pair | Own) -> str:
    """Run the scenario and scale named in `data`, and return its measurements or raise
    Violation."""
    name, scale = scenario.read(data, SCENARIOS)
    if isinstance(pair, Own):
        try:
            return {"storm": python_store.storm, "ends": python_store.ends}.get(name, _not_here)(
                pair, scale
            )
        except OutcomeUnknown as error:  # a suite that stopped half-way must not pass
            cause = one_line(error.__cause__ or error)
            raise MissingError(f"{UNAVAILABLE}, or lower --scale ({cause})") from None
    server = pair.networked
    if isinstance(server, Started) and users_server.is_configured(name, server.entry):
        return users_server.run(name, server.entry, scale)
    if server.reporter is None:
        return _run(name, pair, scale)
    try:
        # A death explains a lost connection or a wrong reply.
        with naming_failures(f"stress: {name}"), server.reporter.watch():
            return _run(name, pair, scale)
    except ServerFailure:
        server.stop()
        raise


def _run(name: str, pair: Pair, scale: float) -> str:
    if name in ("storm", "ends"):
        return _on_any(name, pair, scale)
    if name == "memory":
        server = _limited(pair)
        if server is None and isinstance(pair.networked, Started):
            return users_server.run(name, pair.networked.entry, scale)
        if server is None:
            return NOT_HERE
        try:
            return memory.memory(server)
        finally:
            server.stop()  # the next scenario needs a server without a limit
    if pair.configured is None:
        return NOT_HERE
    guard = (
        configurable_server.compression if name == "compression" else configurable_server.tenants
    )
    return guard(pair.configured, scale)


def _not_here(_store: Own, _scale: float) -> str:
    return NOT_HERE


def _on_any(name: str, pair: Pair, scale: float) -> str:
    server = pair.networked
    play = {"storm": storm, "ends": ends}[name]
    if missing := _missing(name, server.dialect):
        return f"left out: the server does not support {missing}"
    if isinstance(server, Shared):
        try:
            try:
                return play(server, scale)
            except (Closed, Hung):
                server.require_alive()
                raise
        except Undecided as condition:  # a suite that stopped half-way must not pass
            raise FarmError(f"{server.name}: {condition}; fix that and run again") from None
    server.clear()
    with watching(server, step=f"stress: {name}"):
        text = f"{play(server, scale)}; {_memory_of(server)}"
    server.stop()  # its replacement starts empty, also if the server cannot be flushed
    return text


def _missing(name: str, dialect: Dialect) -> str:
    """Return a feature that a scenario needs and the server lacks, or an empty string."""
    if not dialect.pipelines:
        return "pipelines"
    if name == "ends" and b"PX" in dialect.missing_options:
        return "SET with PX"
    return "EXISTS" if name == "ends" and not dialect.takes((b"EXISTS",)) else ""


def _limited(pair: Pair) -> Private | None:
    """Return a server limited to 10 MB without eviction, or None if it cannot be configured."""
    if pair.configured is not None:
        return pair.configured({"memory": f"{memory.LIMIT_MIB}MB"})
    server = pair.networked
    if not isinstance(server, Private):
        return None
    server.stop()  # a fresh server uses little memory for anything but data
    limit = b"%d" % (memory.LIMIT_MIB << 20)
    for setting in ((b"maxmemory-policy", b"noeviction"), (b"maxmemory", limit)):
        if isinstance(server.ask(b"CONFIG", b"SET", *setting), Refusal):
            return None
    return server


def _memory_of(server: Private) -> str:
    """Describe the peak memory of the server's process."""
    pid = server.pid
    assert pid is not None, "the farm has started a private server"
    peak_kib = int(procfs.status_value(pid, "VmHWM") or 0)
    return f"peak memory {peak_kib // 1024} MiB"
