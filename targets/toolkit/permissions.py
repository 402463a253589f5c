"""The permissions that a target declares for its code, in addition to those of the sandbox."""

from __future__ import annotations

import dataclasses
from typing import Final

ISOLATE: Final = "isolated"
"""The option of a selection that isolates its code, whatever the settings allow.

As a part of the job's name, it is stored with each crash, and so holds in every replay.
"""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Permissions:
    """The access that a check needs in addition to its own folders and the loopback network.

    The defaults grant no additional access.
    """

    write: tuple[str, ...] = ()
    """Existing files and folders that the check may modify.

    Paths are relative to the project and may use `~` and `$VARIABLE`. A path with an unset variable
    is skipped.
    """
    network: bool = False
    """Whether the check may connect to addresses other than loopback."""
    system_folders: bool = False
    """Whether the check may write to the system's temporary folders and the user's cache folder."""
    is_isolated: bool = False
    """Whether the check may reach only its own processes, and the servers that settings name."""

    def __post_init__(self) -> None:
        """Raise TypeError if `write` is a string, whose characters would each count as a path."""
        given: object = self.write
        if isinstance(given, str):
            raise TypeError(f"write is {given!r}: give a tuple of paths, such as ({given!r},)")


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Exemption(Permissions):
    """The access of a way in that cannot be isolated. The manual's table has a row for each."""

    code: str
    """The code that gets this access, in the user's terms."""
    reason: str


HARNESS: Final = Exemption(
    code="atheris harnesses and libFuzzer binaries",
    reason="You wrote them for fuzzing, and they run unchanged.",
    system_folders=True,
)
