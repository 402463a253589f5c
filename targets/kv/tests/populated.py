"""A real Valkey as a team would run it: with a login, several databases and data in each."""

from __future__ import annotations

import collections
import contextlib
import pathlib
import re
import string
from collections.abc import Iterator

from fuzzfarm.targets.kv.inputs.values import NAMES
from fuzzfarm.targets.kv.subjects import adapters as subjects
from fuzzfarm.targets.toolkit.wire.resp_client import Refusal, Reply, Talk

VARIABLE, PASSWORD = "KV_PASSWORD", "correct-horse-17"
DATABASE = 3
DATABASES = (0, DATABASE, 5)
THEIRS = sorted({*NAMES, *map(str.encode, string.ascii_lowercase), b"00:0", b"end:0", b"fuzzfarm"})
"""Other users' keys, with the same names that the checks use on private servers."""
_LOGGED = re.compile(rb'[\d.]+ \[(\d+) \S+\] "((?:[^"\\]|\\.)*)"(.*)', re.DOTALL)


class Populated:
    """A running server with an administrator's connection."""

    def __init__(self) -> None:
        self._server = subjects.judge()
        self.port = self._server.port
        self.address = f"127.0.0.1:{self.port}"
        self.ask(b"ACL", b"SETUSER", b"fuzz", b"on", b">" + PASSWORD.encode(), b"~*", b"+@all")
        self.ask(b"CONFIG", b"SET", b"requirepass", b"admin")
        for database in DATABASES:
            self.ask(b"SELECT", b"%d" % database)
            for key in THEIRS:
                self.ask(b"SET", key, b"theirs", b"EX", b"100000")
            self.ask(b"HSET", b"cart:1", b"item", b"2")
            self.ask(b"RPUSH", b"queue", b"a", b"b")
        self.ask(b"SELECT", b"%d" % DATABASE)

    def ask(self, *words: bytes) -> Reply:
        """Send a command that must succeed, in the database that fuzzfarm uses."""
        reply = self._server.ask(*words)
        assert not isinstance(reply, Refusal), reply
        return reply

    def entry(self, name: str = "staging", database: int = DATABASE) -> str:
        """Return the server's table for a `pyproject.toml`."""
        return (
            f'[tool.fuzzfarm.servers.{name}]\ntarget = "kv"\naddress = "{self.address}"\n'
            f'database = {database}\nuser = "fuzz"\npassword = "{VARIABLE}"\n'
        )

    def configure(self, folder: pathlib.Path, more: str = "") -> None:
        """Write a project that names this server."""
        (folder / "pyproject.toml").write_text(self.entry() + more, encoding="utf-8")

    def limit(self, policy: bytes, free_bytes: int) -> None:
        """Set a memory limit that leaves `free_bytes` free."""
        limit = b"%d" % (int(self.info(b"memory")[b"used_memory"]) + free_bytes)
        self.ask(b"CONFIG", b"SET", b"maxmemory-policy", policy, b"maxmemory", limit)

    def info(self, section: bytes) -> dict[bytes, bytes]:
        """Return the fields of a section of INFO."""
        lines = self.ask(b"INFO", section).splitlines()
        return dict(line.split(b":", 1) for line in lines if b":" in line)

    def snapshot(self) -> dict[tuple[int, bytes], tuple[Reply, Reply]]:
        """Return the value and the expiry of every key in every database."""
        found = {}
        for database in range(16):
            self.ask(b"SELECT", b"%d" % database)
            for key in self.ask(b"KEYS", b"*"):
                found[database, key] = self.ask(b"DUMP", key), self.ask(b"PEXPIRETIME", key)
        self.ask(b"SELECT", b"%d" % DATABASE)
        return found

    @contextlib.contextmanager
    def monitor(self) -> Iterator[dict[tuple[int, bytes], list[bytes]]]:
        """Record the commands sent during the block, as argument strings by database and name."""
        calls: dict[tuple[int, bytes], list[bytes]] = collections.defaultdict(list)
        with contextlib.closing(Talk(("127.0.0.1", self.port), 60)) as talk:
            talk.ask(b"AUTH", b"admin")
            talk.ask(b"MONITOR")
            yield calls
            self.ask(b"ECHO", b"the end")
            while not (line := talk.read()).endswith(b'"ECHO" "the end"'):
                database, name, arguments = _LOGGED.fullmatch(line).groups()
                calls[int(database), name.upper()].append(arguments)

    def stop(self) -> None:
        """Stop the server."""
        self._server.stop()
