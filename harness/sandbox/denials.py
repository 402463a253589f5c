"""Remembers the connections that were denied to a worker, in order to judge its failures.

A failure does not always show such a cause: a compiled driver raises an error of its own, and an
application may catch the error and answer with status 500. The records are files, because the
supervisor denies the connections of native code. They cost nothing until a connection is denied.
"""

from __future__ import annotations

import contextlib
import enum
import hashlib
import json
import pathlib
import posix  # the functions of `os` look for private copies first, which is slower
import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.harness.sandbox import addresses
from fuzzfarm.harness.sandbox.attempts import ALLOW_LOOPBACK, ALLOW_NETWORK, ALLOW_SERVER
from fuzzfarm.targets.toolkit.oracles import Violation

MAX_DENIALS: Final = 16
_OF_INPUT, _OF_START = "denied", "denied-at-start"
_MAX_CHAIN: Final = 50
_REFUSED: Final = re.compile(r"(?i)refused|connect")
_UNRESOLVED: Final = re.compile(r"(?i)resol(ve|ution)|translate host|unknown .*host|not known")


class Peer(enum.StrEnum):
    """The kind of address that was denied."""

    LOCAL = "local"
    """A server on this machine that the job has not started."""
    ABSENT = "absent"
    """An address on this machine at which nothing listens."""
    REMOTE = "remote"
    NAME_SERVER = "name server"


class Denial(NamedTuple):
    """One denied connection."""

    resource: str
    peer: Peer
    handled: str = ""
    """The class of the exception that the code was handling, if any."""
    is_background: bool = False
    """Whether a thread made the call that runs only libraries, as error trackers have one."""

    @property
    def setting(self) -> str:
        """The setting that would allow the connection."""
        if self.peer not in (Peer.LOCAL, Peer.ABSENT):
            return ALLOW_NETWORK
        if not addresses.is_address(self.resource):
            return ALLOW_LOOPBACK
        return ALLOW_SERVER + json.dumps([self.resource])

    def may_cause(self, error: BaseException) -> bool:
        """Return whether an error of the same execution can be a result of this denial."""
        text = _text_of(error)
        if self.handled and re.search(rf"\b{re.escape(self.handled)}\b", text):
            return False  # the error came first, and the code tried to report it
        if self.peer is Peer.NAME_SERVER:  # the C library also asks for names that nobody needs
            return _UNRESOLVED.search(text) is not None
        if self.peer is Peer.ABSENT:  # code that copes with that would do so without a sandbox
            is_refusal = any(_REFUSED.search(_text_of(link)) for link in chain_of(error))
            return is_refusal or isinstance(error, Violation)
        return not (self.is_background and self.peer is Peer.REMOTE)


def is_connection_error(error: BaseException) -> bool:
    """Return whether an error reports a failed connection, as that of a compiled driver does."""
    texts = (_text_of(link) for link in chain_of(error) if not isinstance(link, Violation))
    return any(_REFUSED.search(text) or _UNRESOLVED.search(text) for text in texts)


def chain_of(error: BaseException) -> Iterator[BaseException]:
    """Yield an error, its causes and contexts, and the members of groups."""
    links = [error]
    for link in links:
        yield link
        members = link.exceptions if isinstance(link, BaseExceptionGroup) else ()
        if len(links) < _MAX_CHAIN:
            links += [it for it in (link.__cause__, link.__context__, *members) if it is not None]


def _text_of(error: BaseException) -> str:
    """Return an error's class and texts. Its own `__str__` is code under test, and may fail."""
    return " ".join([type(error).__name__, *(it for it in error.args if isinstance(it, str))])


def add(folder: pathlib.Path, data: bytes | None, denial: Denial) -> None:
    """Record a denial for the running input, or for the start if `data` is None."""
    known = read(folder, data)
    if denial not in known and len(known) < MAX_DENIALS:
        with contextlib.suppress(OSError):  # the connection is denied even if the disk is full
            _file(folder, data).write_text(json.dumps([_digest(data), *known, denial]), "ascii")


def exist(folder: pathlib.Path) -> bool:
    """Return whether anything was ever denied to the worker with this folder."""
    return any(posix.access(f"{folder}/{name}", posix.F_OK) for name in (_OF_INPUT, _OF_START))


def read(folder: pathlib.Path, data: bytes | None) -> list[Denial]:
    """Return the denials of the running input, or those of the start if `data` is None."""
    try:
        digest, *records = json.loads(_file(folder, data).read_bytes())
    except (OSError, ValueError):
        return []
    if digest != _digest(data):
        return []
    return [Denial(resource, Peer(peer), *rest) for resource, peer, *rest in records]


def move_to_start(folder: pathlib.Path, data: bytes) -> None:
    """Count the denials of the running input as those of the start."""
    for denial in read(folder, data):
        add(folder, None, denial)
    _file(folder, data).unlink(missing_ok=True)


def _file(folder: pathlib.Path, data: bytes | None) -> pathlib.Path:
    return folder / (_OF_START if data is None else _OF_INPUT)


def _digest(data: bytes | None) -> str:
    return hashlib.sha256(data or b"").hexdigest()
