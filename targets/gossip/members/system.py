"""What the check asks of a program that makes clusters, whatever it is."""

from __future__ import annotations

import pathlib
from collections.abc import Sequence
from typing import Protocol

from fuzzfarm.targets.toolkit.world.process import ServerProcess


class SilentError(Exception):
    """The error of a member that does not answer, or refuses what it is asked."""


class Member(Protocol):
    """One running program that takes part in a cluster."""

    process: ServerProcess
    identity: str
    """What the program calls itself among others; it may be more than its name."""

    def join(self, addresses: Sequence[str]) -> None:
        """Get to know the members at these IP addresses. SilentError when nobody takes it."""

    def sees(self) -> dict[str, bool]:
        """Name of each member that it knows → whether it is there. Who said goodbye is not among
        them. SilentError."""

    def leave(self) -> None:
        """Say goodbye, and end. SilentError."""

    def forget(self, identity: str) -> None:
        """Hear from whoever runs the cluster that another member has left, where the program needs
        to be told. One that stands still hears it when it goes on."""


class System(Protocol):
    """A program that makes clusters."""

    notices_s: float
    """Wall seconds in which members notice a silence, where nothing else happens."""

    def start(self, name: str, address: str, folder: pathlib.Path) -> Member:
        """A new member at an IP address of its own. In `folder` it keeps what it has to know when
        it starts again. StartError when it does not come up."""
