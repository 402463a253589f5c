"""Connections to one server, by who speaks. After a fork each process opens its own."""

from __future__ import annotations

import os

from fuzzfarm.targets.kv.talk import PATIENCE_S, Closed, Hung, Reply, Talk


class Speakers:
    """The connections of a dialog; number 0 is one that no dialog uses."""

    def __init__(self) -> None:
        self._talks: dict[int, Talk] = {}
        self._pid = os.getpid()

    def connect(self, patience_s: float = PATIENCE_S) -> Talk:
        """Open a connection. Closed when nobody takes it."""
        raise NotImplementedError

    def forget(self) -> None:
        """Leave behind what belongs to the process that this one was forked from."""
        self._talks = {}

    def talk(self, speaker: int) -> Talk:
        """The connection of a speaker, opened when first needed."""
        self.settle()
        found = self._talks.get(speaker)
        if found is None:
            found = self._talks[speaker] = self.connect()
        return found

    def hang_up(self, speaker: int) -> None:
        """Close the connection of a speaker."""
        talk = self._talks.pop(speaker, None)
        if talk is not None:
            talk.close()

    def hang_up_all(self) -> None:
        """Close all connections."""
        for speaker in list(self._talks):
            self.hang_up(speaker)

    def ask(self, *words: bytes) -> Reply:
        """The reply to one command, over a connection of its own."""
        try:
            return self.talk(0).ask(*words)
        except Closed:
            self.hang_up(0)  # some servers close it behind an error
            return self.talk(0).ask(*words)
        except Hung:
            self.hang_up(0)  # or its late reply would be that to the next command
            raise

    def settle(self) -> None:
        """See whether this is still the process that opened them."""
        if self._pid != os.getpid():
            self._pid = os.getpid()
            self.forget()
