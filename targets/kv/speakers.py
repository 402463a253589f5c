"""Manages the numbered connections to one server. After a fork, each process opens its own."""

from __future__ import annotations

import os

from fuzzfarm.targets.kv.talk import PATIENCE_S, Closed, Hung, Reply, Talk


class Speakers:
    """The numbered connections to a server.

    Number 0 is the control connection, unused by inputs.
    """

    def __init__(self) -> None:
        self._talks: dict[int, Talk] = {}
        self._pid = os.getpid()

    def connect(self, patience_s: float = PATIENCE_S) -> Talk:
        """Open a connection. Raise Closed if the server does not accept it."""
        raise NotImplementedError

    def forget(self) -> None:
        """Drop the state that was inherited from the parent process."""
        self._talks = {}

    def talk(self, speaker: int) -> Talk:
        """Return the connection with this number, and open it if necessary."""
        self.settle()
        found = self._talks.get(speaker)
        if found is None:
            found = self._talks[speaker] = self.connect()
        return found

    def hang_up(self, speaker: int) -> None:
        """Close the connection with this number."""
        talk = self._talks.pop(speaker, None)
        if talk is not None:
            talk.close()

    def hang_up_all(self) -> None:
        """Close all connections."""
        for speaker in list(self._talks):
            self.hang_up(speaker)

    def ask(self, *words: bytes) -> Reply:
        """Send one command on the control connection and return its reply."""
        try:
            return self.talk(0).ask(*words)
        except Closed:
            self.hang_up(0)  # some servers close the connection after an error
            return self.talk(0).ask(*words)
        except Hung:
            self.hang_up(0)  # otherwise the next command would read the late reply
            raise

    def settle(self) -> None:
        """Drop inherited connections if this process has been forked since they were opened."""
        if self._pid != os.getpid():
            self._pid = os.getpid()
            self.forget()
