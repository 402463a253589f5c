"""The rules that a supervisor sends to a child process: what the code under test may change."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.support.platform import IS_LINUX

SHARED: Final = "shared"
"""The subfolder of `Policy.root` for servers that all workers of a command share."""
ATTEMPTS: Final = "blocked"
"""The subfolder of `Policy.root` in which blocked attempts are recorded."""
SERVER_VARIABLE: Final = "FUZZ_SERVER_SANDBOX"
"""The variable with a worker's policy and folder as JSON, for the servers that it starts."""
USED: Final = "used"
"""The entry in `Policy.rehearsal` that marks a write if the kernel cannot report it."""
COPIED: Final = "copied"
"""The subfolder of `Policy.root` in which the names of redirected files are recorded."""


@dataclasses.dataclass(frozen=True, slots=True)
class Policy:
    """The sandbox of one job. All paths are absolute and free of symbolic links."""

    root: str
    """The temporary folder of the command. Each child process makes its own folders in it."""
    start: str
    """The working directory of the command."""
    project: str
    write: tuple[str, ...] = ()
    """Files and folders that the code under test may change, in addition to its own folders."""
    protect: tuple[str, ...] = ()
    """Folders that stay read-only although they may lie inside a writable one."""
    network: bool = False
    """Whether connections beyond loopback are allowed."""
    kernel: bool = True
    """Whether the kernel enforces the rules, where it can. The Python-level guard always does."""
    is_isolated: bool = False
    """Whether the job may reach only `addresses`, and the servers and processes that it starts."""
    has_isolating_option: bool = False
    """Whether that comes from `--isolated`, which no setting of the sandbox overrides."""
    addresses: tuple[str, ...] = ()
    """The user's servers that may be reached, in the form of `addresses.resolved`."""
    has_servers: bool = False
    """Whether the checks are clients of servers, to which a refused connection is routine."""
    needs_monitor: bool = False
    """Whether the code is a program of the user's, which the Python-level guard cannot isolate."""
    is_application: bool = False
    """Whether the code is a web application, which may turn a blocked call into any failure."""
    has_closed_addresses: bool = False
    """Whether the supervisor rejects connections to some addresses, whatever `network` is."""
    loads_in_start: bool = False
    """Whether the code is loaded in `start`, and moves to its scratch folder only afterwards."""
    placeholders: tuple[str, ...] = ()
    """Allowed files that the farm has created empty, because the kernel can only allow existing
    ones. They count as absent until they are written."""
    rehearsal: str = ""
    """The folder of the private copies if forbidden writes are to succeed; see `rehearsal`."""

    @property
    def is_monitored(self) -> bool:
        """Whether the supervisor has to approve connections."""
        return self.kernel and (
            not self.network or self.has_closed_addresses or bool(self.rehearsal)
        )

    def to_json(self) -> str:
        """Return the policy as JSON."""
        return json.dumps(dataclasses.asdict(self))


def from_json(text: str) -> Policy:
    """Return the policy that `Policy.to_json` wrote."""
    fields = json.loads(text)
    lists = {name: tuple(value) for name, value in fields.items() if isinstance(value, list)}
    return Policy(**fields | lists)


def is_within(path: str, folder: str) -> bool:
    """Return whether `path` is `folder` or lies below it.

    >>> is_within("/tmp/a", "/tmp"), is_within("/tmp2", "/tmp"), is_within("/tmp", "/")
    (True, False, True)
    """
    return path == folder or path.startswith(folder.rstrip("/") + "/")


def _folded(path: str) -> str:
    import unicodedata  # Linux does not need it

    return unicodedata.normalize("NFD", path).casefold()


class Rules:
    """A set of writable and protected paths.

    The nearest one at or above a path decides, and protection wins a tie.
    """

    def __init__(self, write: Iterable[str], protect: Iterable[str] = ()) -> None:
        self._writable = dict.fromkeys(write, True) | dict.fromkeys(protect, False)
        # Other file systems than Linux's usually ignore case, so any spelling must be protected.
        self._folded = set() if IS_LINUX else {_folded(path) for path in self.protected()}

    def allows(self, path: str) -> bool:
        """Return whether the file or folder at this resolved path may be changed."""
        while path:
            if path in self._writable:
                return self._writable[path]
            if self._folded and _folded(path) in self._folded:
                return False
            path = path.rpartition("/")[0]
        return self._writable.get("/", False)

    def writable(self) -> list[str]:
        """Return the paths that were made writable."""
        return [path for path, writable in self._writable.items() if writable]

    def protected(self) -> list[str]:
        """Return the paths that were protected."""
        return [path for path, writable in self._writable.items() if not writable]

    def holes(self) -> list[str]:
        """Return the protected folders that lie inside a writable one."""
        return [
            path
            for path, writable in self._writable.items()
            if not writable and path != "/" and self.allows(path.rpartition("/")[0] or "/")
        ]
