"""The permissions that a target declares for its code, in addition to those of the sandbox."""

from __future__ import annotations

import dataclasses


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Permissions:
    """What a check needs beyond its own folders and loopback. The defaults allow nothing more."""

    write: tuple[str, ...] = ()
    """Existing files and folders that it may change. Paths are relative to the project and may use
    `~` and `$VARIABLE`; one whose variable is not set is skipped."""
    network: bool = False
    """Whether it may connect beyond loopback."""
    system_folders: bool = False
    """Whether it may write to the system's temporary folders and the user's cache folder."""

    def __post_init__(self) -> None:
        """Raise TypeError for a single path, each character of which would count as a path."""
        given: object = self.write
        if isinstance(given, str):
            raise TypeError(f"write is {given!r}: give a tuple of paths, such as ({given!r},)")
