"""A running server of the user's, which holds other data: the farm touches only its own keys.

Every check connects through `Shared.connect`, and calls `admit` or `require_room` before it writes.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterable, Sequence
from typing import Final, TypeVar

from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.kv.inputs.values import FEW, NAMES
from fuzzfarm.targets.kv.subjects import free_memory
from fuzzfarm.targets.kv.subjects.connections import REDIS, NumberedConnections
from fuzzfarm.targets.kv.subjects.dialect import Dialect, Prober
from fuzzfarm.targets.kv.subjects.free_memory import Headroom, optional
from fuzzfarm.targets.kv.subjects.key_prefix import OWN, is_left_over, key_prefix
from fuzzfarm.targets.kv.subjects.login import logged_in, must_accept, other_protocol
from fuzzfarm.targets.support.errors import FarmError, ServerGoneError
from fuzzfarm.targets.toolkit.remarks import remark
from fuzzfarm.targets.toolkit.servers import liveness
from fuzzfarm.targets.toolkit.servers.launcher import Attached, Server
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.wire.resp_client import (
    PATIENCE_S,
    Closed,
    Hung,
    Malformed,
    Refusal,
    Reply,
    Talk,
)
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

T = TypeVar("T")
SCAN_COUNT: Final = 1000
"""Keys that the server examines for one SCAN, which takes it about a millisecond."""
MAX_IDLE_SCANS: Final = 1000
"""Calls of SCAN without a leftover after which the search ends, so that a worker starts soon."""
NO_ROOM: Final = "inputs not sent because the server is close to its memory limit"
UNKNOWN_ROOM: Final = "inputs sent although the server does not report its memory limit"
FULL: Final = "the server was close to its memory limit: raise maxmemory or use another server"
REJECTS: Final = "the server rejected DEL on the farm's keys: check the user's login and ACL"
_INFO: Final = (b"INFO", b"memory")

CONDITIONS: Final = frozenset(
    {
        "MISCONF",
        "OOM",
        "READONLY",
        "LOADING",
        "BUSY",
        "MASTERDOWN",
        "NOREPLICAS",
        "CLUSTERDOWN",
    }
)
"""The error codes that describe the server's condition rather than the command, such as a full
disk, no free memory or a read-only replica.
"""


def heed(reply: Reply) -> None:
    """Raise Undecided if a reply reports a condition of the server, such as a full disk."""
    if isinstance(reply, Refusal) and reply.kind in CONDITIONS:
        answer = reply.decode("utf-8", "replace").partition(".")[0]
        reason = f"the server replied with {reply.kind}: see its log, and make it accept writes"
        raise Undecided(f"inputs abandoned because the server replied {answer!r}", reason)


class _Heeding(Talk):
    """A connection to a user's server that abandons the input if the server reports a condition.

    All connections are then closed, so that the next input does not read their pending replies.
    """

    def __init__(
        self, address: tuple[str, int], patience_s: float, give_up: Callable[[], None]
    ) -> None:
        super().__init__(address, patience_s)
        self._give_up = give_up

    def read(self) -> Reply:
        """Return the next reply, or raise Closed, Hung, Malformed or Undecided (see `heed`)."""
        reply = super().read()
        try:
            heed(reply)
        except Undecided:
            self._give_up()
            raise
        return reply


class Shared(NumberedConnections):
    """A user's running server at a TCP address."""

    is_users = True

    def __init__(self, address: str, entry: ServerSettings | None = None) -> None:
        """Raise FarmError unless the server accepts the login and has memory for small inputs."""
        super().__init__()
        host, _, port = address.rpartition(":")
        self.address = host.strip("[]"), int(port)
        self.name = address
        entry = entry or attached_servers.at(address, "kv")
        self._entry = entry or ServerSettings(address, "kv", address)
        self._attached: Attached | None = None
        self._unreported: Headroom | None = None
        """The assumed headroom if the server does not report it.

        Others are asked before each input.
        """
        self.last_input: bytes | None = None
        """The input that a check sent last, for the message if the server dies."""
        self._is_gone = False
        self._dialect = REDIS
        try:
            must_accept(self._entry, self.ask(b"DEL", self.prefix))
            self._delete_leftovers()
            info = optional(self._ask_apart, *_INFO)
            if free_memory.reported(info) is None:
                declared_mib = self._entry.free_memory_mib
                self._unreported = free_memory.unreported(self._ask_apart, info, declared_mib)
            self._must_fit(self._headroom(), "even a small input", 0)
            must_accept(self._entry, self.ask(b"SET", self.prefix, b""))
            must_accept(self._entry, self.ask(b"DEL", self.prefix))
            self._dialect = Prober(self.connect, key_prefix).dialect()
        except Malformed as error:
            raise other_protocol(self._entry, error) from None
        except Undecided as error:
            raise FarmError(f"{address}: {error}; fix the server's condition first") from None
        except (Closed, Hung) as error:
            raise FarmError(
                f"no server answers at {address}: {str(error) or 'it closes the connection'}; "
                "start it first"
            ) from None
        finally:
            self.hang_up_all()
        if self._entry.log:  # this comes last, so that no input is blamed for what a probe logged
            self._attached = Attached(self._entry)

    @property
    def prefix(self) -> bytes:
        """The prefix of this process's keys."""
        return key_prefix()

    @property
    def dialect(self) -> Dialect:
        """The features of the server."""
        return self._dialect

    @property
    def is_confined(self) -> bool:
        """True, because all other keys are the user's."""
        return True

    @property
    def reporter(self) -> Server | None:
        """The launcher's handle if the settings name the server's log, or None."""
        return self._attached

    def connect(self, patience_s: float = PATIENCE_S) -> Talk:
        """Open a connection with the configured login and database.

        AUTH and SELECT last for one connection, so no other code may connect to this server.
        """
        return logged_in(_Heeding(self.address, patience_s, self.hang_up_all), self._entry)

    def admit(self, load_bytes: int = 0, data: bytes | None = None) -> None:
        """Raise Undecided unless the server has memory for an input of this load right now.

        `data` is the input, which becomes `last_input` if the server is alive to receive it.
        """
        if self._unreported is not None:  # otherwise the memory query below checks this
            self.require_alive()
        room = self._patiently(self._headroom)
        if not room.fits(load_bytes):
            raise Undecided(NO_ROOM, FULL)
        if not room.is_known:
            remark(UNKNOWN_ROOM)
        self.last_input = self.last_input if data is None else data

    def require_room(self, what: str, load_bytes: int, fix: str) -> None:
        """Raise FarmError unless the server is known to have memory for the load of a scenario."""
        if self._unreported is not None:
            self.require_alive()
        room = self._patiently(self._headroom)
        if not room.is_known:
            raise FarmError(f"{self.name}: {room.objection(what, load_bytes)}")
        self._must_fit(room, what, load_bytes, fix)

    def clear(self) -> None:
        """Delete the keys of this process.

        Raise ServerGoneError if the server does not answer, and Undecided if it rejects the
        command.
        """
        self._delete(*(self.prefix + name for name in (*NAMES, *FEW)))

    def require_alive(self) -> None:
        """Raise ServerGoneError unless the server answers, and Undecided if it rejects commands."""
        self._delete(self.prefix)

    def delete(self, batches: Iterable[Sequence[bytes]]) -> None:
        """Delete batches of keys, as far as the server still accepts that.

        An error here would hide the failure of the scenario. The next run deletes what is left.
        """
        try:
            for keys in batches:
                for words in self._dialect.deletions(keys):
                    self.talk(0).ask(*words)
        except (Closed, Hung, Malformed, Undecided):
            self.hang_up_all()

    def examine(self) -> tuple[str, str]:
        """Return a failure description and its cause if the server no longer answers, else ("",
        "").
        """
        self.hang_up_all()
        try:
            self.ask(b"DEL", self.prefix)  # the server may lack PING
        except (Closed, Hung) as error:
            self._name_death()
            return "does not answer any more", str(error)
        return "", ""

    def rest(self) -> None:
        """Delete this process's keys, because this input may be the last one."""
        # The input has already reported the cause, and the next input retries the deletion.
        with contextlib.suppress(Undecided):
            try:
                self.clear()
            except ServerGoneError:
                if self._attached is None:
                    raise
                self._name_death()  # the loss of the server must not replace its report

    def _name_death(self) -> None:
        """Raise ServerFailure if the server's log has a report that has not been raised yet."""
        if self._attached is not None:
            with contextlib.suppress(ServerGoneError):  # the next input reports that
                self._attached.examine(suspect=True)

    def _delete(self, *keys: bytes) -> None:
        for words in self._dialect.deletions(keys):
            reply = self._patiently(functools.partial(self.ask, *words))
            if isinstance(reply, Refusal):
                self.hang_up_all()  # the next connection logs in again
                raise Undecided(f"inputs abandoned because DEL failed with {reply.kind}", REJECTS)

    def _patiently(self, attempt: Callable[[], T]) -> T:
        """Return the result of an exchange, also if the server has to restart first."""
        try:
            # The clean-up after an input need not wait again for a server that is known to be gone.
            result = attempt() if self._is_gone else liveness.patiently(attempt, Closed)
        except (Closed, Hung) as error:
            self.hang_up_all()
            self._is_gone = True
            raise liveness.gone(f"the server at {self.name}", error, self.last_input) from None
        self._is_gone = False
        return result

    def _headroom(self) -> Headroom:
        room = self._unreported or free_memory.reported(self.ask(*_INFO))
        if room is None:
            self.require_alive()
            raise FarmError(f"{self.name} no longer reports its memory in INFO; run again")
        return room

    def _must_fit(self, room: Headroom, what: str, load_bytes: int, fix: str = "") -> None:
        if not room.fits(load_bytes):
            alternative = f", or {fix}" if fix else ""
            raise FarmError(f"{self.name}: {room.objection(what, load_bytes)}{alternative}")

    def _ask_apart(self, *words: bytes) -> Reply:
        """Send a command on a new connection, which an unknown command may leave unusable."""
        with contextlib.closing(self.connect()) as talk:
            return talk.ask(*words)

    def _delete_leftovers(self) -> None:
        """Delete the keys of workers that were killed, if the server has SCAN."""
        cursor, idle = b"0", 0
        options = (b"MATCH", OWN + b"*", b"COUNT", b"%d" % SCAN_COUNT)
        with contextlib.closing(self.connect()) as talk:
            while idle < MAX_IDLE_SCANS:
                match optional(talk.ask, b"SCAN", cursor, *options):
                    case [bytes(cursor), list(found)]:
                        keys = [key for key in found if isinstance(key, bytes)]
                    case _:
                        return
                idle += not self._unlink([*filter(is_left_over, keys)])
                if cursor == b"0":
                    return

    def _unlink(self, keys: list[bytes]) -> bool:
        """Delete keys, in the background where the server can. Return whether any existed."""
        if not keys:
            return False
        deleted = optional(self._ask_apart, b"UNLINK", *keys)
        if not isinstance(deleted, int):
            deleted = self.ask(b"DEL", *keys)
        return isinstance(deleted, int) and deleted > 0
