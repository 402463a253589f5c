"""A user's server that each worker starts from its command, and may send anything to."""

from __future__ import annotations

from fuzzfarm.targets.kv.login import logged_in
from fuzzfarm.targets.kv.servers import Private, loaded
from fuzzfarm.targets.kv.talk import Talk
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.launcher import Launched, Server
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings


class Started(Private):
    """A user's private server. It keeps its own configuration, and its report names a crash."""

    def __init__(self, entry: ServerSettings) -> None:
        super().__init__("the server", lambda: Launched(entry, loaded), settings=())
        self._entry = entry

    @property
    def reporter(self) -> Server:
        """The launcher's handle."""
        return self.server

    def opened(self, talk: Talk) -> Talk:
        """Send the configured login and database on a new connection, and return it."""
        return logged_in(talk, self._entry)

    def described(self, failure: ServerFailure) -> tuple[str, str]:
        """Raise the failure, so that the harness derives the crash ID from the server's report."""
        raise failure
