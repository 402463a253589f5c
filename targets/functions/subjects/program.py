"""The operations through which a program offers its runtime."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.functions.interface import TABLE
from fuzzfarm.targets.kit.operation_table import requests
from fuzzfarm.targets.toolkit.program.operations import NEW, Interface, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import RemoteObject

RUNTIME: Final = (
    Operation("runtime.new", {}, "Make a runtime without functions."),
    *requests("runtime", TABLE),
    Operation("runtime.close", {}, "Release the runtime."),
)


class Runtime(RemoteObject):
    """A runtime in a program."""

    def __init__(self) -> None:
        self._create(NEW)

    def close(self) -> None:
        """Release the runtime."""
        self._close()


INTERFACES: Final = (Interface(RUNTIME, Runtime),)
