"""Servers that dialogs are played to: private ones of this process, and one that runs already."""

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
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hang_detection import FROZEN, Patience, Undecided, disturbed
from fuzzfarm.targets.toolkit.world.process import KILLED, ServerProcess, StartError

HOST: Final = "127.0.0.1"
PLAIN: Final = (
    *("--bind", HOST, "--save", "", "--appendonly", "no"),
    *("--daemonize", "no", "--loglevel", "warning"),
)
"""Arguments of a server that writes no file."""
_FEW: Final = (
    *("hash-max-ziplist-entries", "zset-max-ziplist-entries", "set-max-intset-entries"),
    *("set-max-listpack-entries", "stream-node-max-entries"),
)
"""Settings that say how many entries a server keeps in its form for few ones."""
Settings = Sequence[tuple[bytes, ...]]
"""Commands that a server is told before anything else."""
SETTINGS: Final[Settings] = (
    (b"CONFIG", b"SET", b"hz", b"500"),  # or a command that blocks for 10 ms lasts 100
    (b"DEBUG", b"SET-ACTIVE-EXPIRE", b"0"),  # what has ended is there until somebody touches it
)
"""Settings of every private server, so that a moment is enough for what usually takes long."""
SMALL: Final[Settings] = (
    *SETTINGS,
    *((b"CONFIG", b"SET", name.encode(), b"4") for name in _FEW),
)
"""Settings of a subject beside those: its forms in memory change within a dialog."""
DYING_S: Final = 10.0
"""Wall seconds that a server has to die once it takes no more connections."""
LATE: Final = "dialogs given up: a server was late"
"""Remark in place of a verdict: the machine may have stood still, or was busy."""
SLOW: Final = "a server did not reply within 5 s: see whether it hangs or the machine is overloaded"
FORKED: Final = (7, 2, 4)
"""The last release of Redis that Valkey has in common with it."""


class Process(Protocol):
    """Runner of a private server: a process, or a thread of this one."""

    @property
    def port(self) -> int:
        """Number of its TCP port on 127.0.0.1."""

    def ended(self, patience_s: float = 0.0) -> int | None:
        """The exit code; None when it still runs after so many seconds."""

    def last_words(self, lines: int = 5) -> str:
        """The last lines that it printed."""

    def stop(self) -> None:
        """End it."""


class Private(Speakers):
    """A server of this process's own, started on the first call, and again when it died."""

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
        """Number of its TCP port on 127.0.0.1; it is started when it does not run."""
        return self._running().port

    @property
    def pid(self) -> int | None:
        """Id of its process; None when it is a thread of this one."""
        return getattr(self._running(), "pid", None)

    def also(self, settings: Settings) -> Private:
        """Another server of this kind, with further settings."""
        return Private(self.name, self._start, (*self._settings, *settings))

    def ended(self, patience_s: float = 0.0) -> int | None:
        """The exit code; None when it still runs after so many seconds, or was never started."""
        return None if self._process is None else self._process.ended(patience_s)

    def last_words(self, lines: int) -> str:
        """The last lines that it printed, so many at most."""
        return "" if self._process is None else self._process.last_words(lines)

    def connect(self, patience_s: float = PATIENCE_S) -> Talk:
        """Open a connection, to a new server if there is none."""
        return Talk((HOST, self._running().port), patience_s)

    def forget(self) -> None:
        """Start a server of this process's own when it needs one."""
        super().forget()
        self._process = None

    def clear(self) -> None:
        """Empty it. Violation when it is dead or does not answer; then the next one is another."""
        try:
            self.ask(b"FLUSHALL")
        except (Closed, Hung) as error:
            try:
                what, said = self.examine()
                if not what and isinstance(error, Hung):
                    raise Undecided(LATE, SLOW) from None
            except Undecided as nothing:
                nothing.remark()
                self.stop()  # the next one is empty
                return
            raise Violation(f"kv: {self.name} {what or 'loses a connection'}", said) from None

    def examine(self) -> tuple[str, str]:
        """Fault of the server itself, empty for none, and the last lines that it
        printed. One that is dead or hangs is replaced. Undecided when somebody else ended or froze
        it."""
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
        """Nobody else waits for it."""

    def stop(self) -> None:
        """End it."""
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
            talk.ask(*setting)  # what a release does not know, it refuses
        talk.close()
        return self._process


@contextlib.contextmanager
def watched(*servers: Server) -> Iterator[None]:
    """Context of a dialog with servers. Violation when one was lost by itself. When one was only
    late, or somebody else did something to it, the summary of the run says so, and the dialog shows
    nothing."""
    try:
        try:
            yield
        except (Closed, Hung, ConnectionError) as error:
            for server in servers:
                what, said = server.examine()
                if what:
                    raise Violation(f"kv: the server {what}", said) from None
            if isinstance(error, Hung):
                raise Undecided(LATE, SLOW) from None
            raise
    except Undecided as nothing:
        nothing.remark()


class Pair:
    """The server under test, and the one that is right."""

    def __init__(
        self,
        subject: Server,
        judge: Private,
        networked: Server | None,
        configured: Callable[[Mapping[str, Any]], Private] | None = None,
    ) -> None:
        """`networked` is the same subject over a network, if it has one: maybe `subject` itself.
        `configured` makes a server with settings of the reference."""
        self.subject = subject
        self.judge = judge
        self.networked = networked
        self.configured = configured
        self.played_s = {False: 0.0, True: 0.0}
        """Whether over the network → wall seconds that dialogs have taken."""
        pair = weakref.ref(self)  # its servers end when nobody has it any more

        def known() -> Repertoire:
            there = pair()
            return Repertoire({}) if there is None else there._known()

        repertoire.offer(known)

    @functools.cached_property
    def writes(self) -> frozenset[bytes]:
        """First words of the commands that may change keys."""
        known = repertoire.current().commands.values()
        return frozenset(command.words[0] for command in known if command.writes)

    @functools.cached_property
    def blocks(self) -> frozenset[bytes]:
        """First words of the commands whose reply may wait for another client."""
        known = repertoire.current().commands.values()
        return frozenset(command.words[0] for command in known if command.blocks)

    def _known(self) -> Repertoire:
        """Commands that the judge describes, for a subject of its version."""
        family, version = commands.version_of(self.subject.ask)
        # Releases of Valkey go on counting where Redis 7.2 was: what is newer is its own.
        known = version if family == "valkey" else min(version, FORKED)
        return Repertoire(commands.of_release(self.judge.ask), known)


def answers(port: int) -> bool:
    """Whether a server at this port answers PING."""
    try:
        talk = Talk((HOST, port), 0.5)
        reply = talk.ask(b"PING")
    except (Closed, Hung):
        return False
    talk.close()
    return not isinstance(reply, Refusal) or reply.kind != "LOADING"


def redis(path: str) -> Callable[[], Process]:
    """How to start a server of Redis's family that keeps nothing on the disk."""

    def start() -> Process:
        try:
            said = subprocess.run([path, "--version"], capture_output=True, text=True, check=False)
            # Releases before 7 allow DEBUG to everybody, and refuse to start with this.
            old = re.search(r"v=[0-6]\.", said.stdout) is not None
            more = () if old else ("--enable-debug-command", "local")
            return ServerProcess(lambda port: (path, "--port", str(port), *PLAIN, *more), answers)
        except (StartError, OSError) as error:
            raise MissingError(f"{path} does not start: {error}") from None

    return start
