"""Starts and monitors private servers, and pairs the server under test with the oracle server."""

from __future__ import annotations

import contextlib
import functools
import re
import subprocess
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, Protocol

from fuzzfarm.targets.kv import commands, repertoire
from fuzzfarm.targets.kv.play import Server
from fuzzfarm.targets.kv.repertoire import Repertoire
from fuzzfarm.targets.kv.speakers import Speakers
from fuzzfarm.targets.kv.talk import PATIENCE_S, Closed, Hung, Refusal, Talk
from fuzzfarm.targets.kv.wording import violation
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.world.hang_detection import FROZEN, Patience, Undecided, disturbed
from fuzzfarm.targets.toolkit.world.process import KILLED, ServerProcess, StartError

HOST: Final = "127.0.0.1"
PLAIN: Final = (
    *("--bind", HOST, "--save", "", "--appendonly", "no"),
    *("--daemonize", "no", "--loglevel", "warning"),
)
"""The command-line arguments for a loopback server that writes no files."""
_FEW: Final = (
    *("hash-max-ziplist-entries", "zset-max-ziplist-entries", "set-max-intset-entries"),
    *("set-max-listpack-entries", "stream-node-max-entries"),
)
"""The settings that limit how many entries a server keeps in a compact encoding."""
Settings = Sequence[tuple[bytes, ...]]
"""The commands that are sent to a server right after it starts."""
SETTINGS: Final[Settings] = (
    (b"CONFIG", b"SET", b"hz", b"500"),  # otherwise a 10 ms blocking timeout takes 100 ms
    (b"DEBUG", b"SET-ACTIVE-EXPIRE", b"0"),  # expired keys stay until they are accessed
)
"""The settings of every private Redis or Valkey, which let short inputs test timeouts and
expiry."""
SMALL: Final[Settings] = (
    *SETTINGS,
    *((b"CONFIG", b"SET", name.encode(), b"4") for name in _FEW),
)
"""The settings of a subject. Its compact encodings are small, so short inputs outgrow them."""
DYING_S: Final = 10.0
"""The wall-clock seconds to wait for a server to exit once it stops accepting connections."""
LATE: Final = "inputs abandoned because a server replied too slowly"
"""The remark for an input without a verdict, because the machine was busy or suspended."""
SLOW: Final = "a server did not reply within 5 s: check whether it hangs or the machine is busy"
FORKED: Final = (7, 2, 4)
"""The Redis release from which Valkey was forked."""


class Process(Protocol):
    """The process, or the thread, that runs a private server."""

    @property
    def port(self) -> int:
        """The server's TCP port on 127.0.0.1."""

    def ended(self, patience_s: float = 0.0) -> int | None:
        """Return the exit code, or None if the server still runs after `patience_s` seconds."""

    def last_words(self, lines: int = 5) -> str:
        """Return the last lines of the server's output."""

    def stop(self) -> None:
        """Stop the server."""


class Private(Speakers):
    """A server that belongs to this worker. It is started on first use and again after a crash."""

    def __init__(
        self, name: str, start: Callable[[], Process], settings: Settings = SETTINGS
    ) -> None:
        super().__init__()
        self.name = name
        self._start = start
        self._settings = settings
        self._process: Process | None = None

    @property
    def port(self) -> int:
        """The server's TCP port on 127.0.0.1. Reading this starts the server if necessary."""
        return self._running().port

    @property
    def pid(self) -> int | None:
        """The server's process ID, or None if it runs in a thread of this process."""
        return getattr(self._running(), "pid", None)

    def also(self, settings: Settings) -> Private:
        """Return a separate server of the same kind with additional settings."""
        return Private(self.name, self._start, (*self._settings, *settings))

    def ended(self, patience_s: float = 0.0) -> int | None:
        """Return the exit code, or None if the server never started or outlives `patience_s`."""
        return None if self._process is None else self._process.ended(patience_s)

    def last_words(self, lines: int) -> str:
        """Return up to `lines` final lines of the server's output."""
        return "" if self._process is None else self._process.last_words(lines)

    def connect(self, patience_s: float = PATIENCE_S) -> Talk:
        """Open a connection, and start the server first if necessary."""
        return Talk((HOST, self._running().port), patience_s)

    def forget(self) -> None:
        """Drop the server inherited through a fork, so that this process starts its own."""
        super().forget()
        self._process = None

    def clear(self) -> None:
        """Remove all keys. If the server has crashed or hangs, stop it and raise Violation."""
        try:
            self.ask(b"FLUSHALL")
        except (Closed, Hung) as error:
            try:
                what, said = self.examine()
                if not what and isinstance(error, Hung):
                    raise Undecided(LATE, SLOW) from None
            except Undecided as nothing:
                nothing.remark()
                self.stop()  # its replacement starts empty
                return
            raise violation(f"kv: {self.name} {what or 'loses a connection'}", said) from None

    def examine(self) -> tuple[str, str]:
        """Return how the server has failed, or "" if it is healthy, and its last output lines.

        A failed server is stopped, and replaced on next use. Raise Undecided if it was killed or
        frozen from outside.
        """
        process, pid = self._running(), self.pid
        said = process.last_words()
        if pid is not None and Patience(pid).look() == FROZEN:
            self.stop()
            raise disturbed(FROZEN)
        try:
            self.hang_up(0)
            self.ask(b"PING")
            return "", said
        except Closed:
            what, code = "takes no more connections", process.ended(DYING_S)
        except Hung:
            what, code = "hangs", process.ended()
        self.stop()
        if code in KILLED:
            raise disturbed("killed") from None
        return what if code is None else f"died with exit code {code}", said

    def rest(self) -> None:
        """Do nothing, because no other client shares this server."""

    def stop(self) -> None:
        """Close all connections and stop the server."""
        self.settle()
        self.hang_up_all()
        if self._process is not None:
            self._process.stop()
            self._process = None

    def _running(self) -> Process:
        self.settle()
        if self._process is not None:
            return self._process
        self._process = self._start()
        talk = Talk((HOST, self._process.port))
        for setting in self._settings:
            talk.ask(*setting)  # older releases reject some settings, which is harmless
        talk.close()
        return self._process


@contextlib.contextmanager
def watched(*servers: Server) -> Iterator[None]:
    """Monitor the servers during a block, and raise Violation if one of them crashes or hangs.

    If a server was only slow, or was disturbed from outside, the block ends without a verdict and
    the run's summary reports that.
    """
    try:
        try:
            yield
        except (Closed, Hung, ConnectionError) as error:
            for server in servers:
                what, said = server.examine()
                if what:
                    raise violation(f"kv: the server {what}", said) from None
            if isinstance(error, Hung):
                raise Undecided(LATE, SLOW) from None
            raise
    except Undecided as nothing:
        nothing.remark()


class Pair:
    """The server under test (`subject`) and the oracle server that is assumed correct (`judge`)."""

    def __init__(
        self,
        subject: Server,
        judge: Private,
        networked: Server | None,
        configured: Callable[[Mapping[str, Any]], Private] | None = None,
    ) -> None:
        """Pair the servers, and make them the source of this process's command repertoire.

        `networked` is the subject's TCP form, which may be `subject` itself, or None if it has
        none. `configured` creates a reference server with the given settings.
        """
        self.subject = subject
        self.judge = judge
        self.networked = networked
        self.configured = configured
        self.played_s = {False: 0.0, True: 0.0}
        """The wall-clock seconds spent on inputs over TCP (True) and on all others (False)."""
        pair = weakref.ref(self)  # weak, so that the servers stop once the pair is unused

        def known() -> Repertoire:
            there = pair()
            return Repertoire({}) if there is None else there._known()

        repertoire.offer(known)

    @functools.cached_property
    def writes(self) -> frozenset[bytes]:
        """The first words of the commands that may modify keys."""
        known = repertoire.current().commands.values()
        return frozenset(command.words[0] for command in known if command.writes)

    @functools.cached_property
    def blocks(self) -> frozenset[bytes]:
        """The first words of the commands that may block until another client acts."""
        known = repertoire.current().commands.values()
        return frozenset(command.words[0] for command in known if command.blocks)

    def _known(self) -> Repertoire:
        """Build the repertoire from the oracle's commands and the subject's version."""
        family, version = commands.version_of(self.subject.ask)
        # Valkey's versions continue from Redis 7.2, so newer numbers do not apply to Redis.
        known = version if family == "valkey" else min(version, FORKED)
        return Repertoire(commands.of_release(self.judge.ask), known)


def answers(port: int) -> bool:
    """Return whether a server on this port answers PING and has finished loading."""
    try:
        talk = Talk((HOST, port), 0.5)
        reply = talk.ask(b"PING")
    except (Closed, Hung):
        return False
    talk.close()
    return not isinstance(reply, Refusal) or reply.kind != "LOADING"


def redis(path: str) -> Callable[[], Process]:
    """Return a function that starts the Redis or Valkey program at `path` without persistence."""

    def start() -> Process:
        try:
            said = subprocess.run([path, "--version"], capture_output=True, text=True, check=False)
            # Releases before 7 always allow DEBUG, and do not start with this option.
            old = re.search(r"v=[0-6]\.", said.stdout) is not None
            more = () if old else ("--enable-debug-command", "local")
            return ServerProcess(lambda port: (path, "--port", str(port), *PLAIN, *more), answers)
        except (StartError, OSError) as error:
            raise MissingError(f"{path} does not start: {error}") from None

    return start
