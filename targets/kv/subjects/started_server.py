"""A user's server that each worker starts from its command, and may send anything to."""

from __future__ import annotations

import contextlib
import functools
from typing import Final

from fuzzfarm.targets.kv.inputs.values import FEW, NAMES
from fuzzfarm.targets.kv.subjects.dialect import Dialect, Prober
from fuzzfarm.targets.kv.subjects.key_prefix import OWN
from fuzzfarm.targets.kv.subjects.login import logged_in, must_accept, other_protocol
from fuzzfarm.targets.kv.subjects.servers import Private, loaded
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.remarks import leave_out, remark
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.launcher import Launched, Server
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Hung, Malformed, Talk

PROBE_FAILED: Final = "failures of the server while its features were probed"


class Started(Private):
    """A user's private server. It keeps its own configuration, and its report names a crash."""

    is_users = True

    def __init__(self, entry: ServerSettings) -> None:
        super().__init__("the server", lambda: Launched(entry, loaded), settings=())
        self.entry = entry

    @property
    def reporter(self) -> Server:
        """The launcher's handle."""
        return self.server

    @property
    def dialect(self) -> Dialect:
        """The features of the server. The first use starts and probes the server."""
        return self._probed[0]

    @property
    def is_confined(self) -> bool:
        """Whether the server cannot be flushed, so that inputs must keep to the known keys."""
        return self._probed[1] is None

    def opened(self, talk: Talk) -> Talk:
        """Send the configured login and database on a new connection, and return it."""
        return logged_in(talk, self.entry)

    def flush(self) -> None:
        """Remove all keys, or else those that the checks use."""
        dialect, command = self._probed
        for words in [(command,)] if command else dialect.deletions((*NAMES, *FEW)):
            self.ask(*words)

    def ping(self) -> None:
        """Raise Closed or Hung unless the server answers on a new connection."""
        self.hang_up(0)
        with contextlib.closing(self.connect()) as talk:
            talk.ask(b"DEL", OWN)  # the server may lack PING

    def described(self, failure: ServerFailure, what: str) -> tuple[str, str]:
        """Raise a failure that the launcher has seen, so that the server's report names it."""
        if failure.oracle:
            raise failure
        return super().described(failure, what)

    @functools.cached_property
    def _probed(self) -> tuple[Dialect, bytes | None]:
        """The dialect, and the command that removes all keys, if there is one."""
        prober = Prober(self._surviving, lambda: OWN)
        try:
            with contextlib.closing(self.connect()) as talk:
                must_accept(self.entry, talk.ask(b"SET", OWN, b"1"), "SET")
                must_accept(self.entry, talk.ask(b"DEL", OWN), "DEL")
        except Malformed as error:
            raise other_protocol(self.entry, error) from None
        except (Closed, Hung) as error:
            self.server.examine(suspect=True)
            raise MissingError(
                f"server {self.entry.name} does not answer SET and DEL "
                f"({str(error) or 'it closes the connection'}): the kv target needs both, and GET"
            ) from None
        dialect = prober.dialect()
        flush = next(filter(prober.empties, (b"FLUSHALL", b"FLUSHDB")), None)
        if flush is None:
            leave_out("FLUSHALL")
        self._surviving(1.0).close()
        # Later probes belong to an input, which is then to blame for a failure of the server.
        dialect.prober = Prober(self.connect, prober.prefix)
        return dialect, flush

    def _surviving(self, patience_s: float) -> Talk:
        """Open a connection for a probe. Restart the server if an earlier probe has ended it."""
        try:
            self.ping()
            self.server.examine()
        except (Closed, Hung, ServerFailure):
            self.halt()
            remark(PROBE_FAILED)
        return self.connect(patience_s)
