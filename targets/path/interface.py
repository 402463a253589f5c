"""What a subject provides: a resolver with its features, or a server that answers requests."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import pathlib
import re
import urllib.parse
from collections.abc import Callable, Mapping
from typing import Final

from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.checks.untested_server import ResponseMonitor
from fuzzfarm.targets.path.inputs import mount_prefixes
from fuzzfarm.targets.path.inputs.request import ETAG, Request, parse
from fuzzfarm.targets.path.inputs.site import SIBLING, Site
from fuzzfarm.targets.path.inputs.url_kinds import FOUND, REFUSED
from fuzzfarm.targets.toolkit.features import feature

FOLLOW: Final = "follow"
REFUSE: Final = "refuse"
_LINKS: Final = {
    FOLLOW: "It may reach what lies at or below a link's target, but not `/link/../secret`.",
    REFUSE: "It rejects a link that leads out of the root.",
}
_EXAMPLE: Final = "fuzzfarm.targets.path.inputs.url_kinds:example"


class Trait(enum.StrEnum):
    """The abilities of a resolver that samples show, and that it must keep."""

    LEADING_SLASH = "leading-slash"
    """The resolver takes `/a.txt`, and not only `a.txt`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Features:
    """The promises of a resolver that go beyond keeping the spelling of a path below its root."""

    links: str = feature(FOLLOW, choices=_LINKS)
    """Whether a symbolic link may lead out of the root."""
    decodes: bool = feature(False)
    """The resolver decodes percent-encoding itself, so `/a%20b.txt` names the file `a b.txt`."""
    finds: tuple[str, ...] = feature((), tuple(FOUND), example=_EXAMPLE)
    """The resolver resolves these kinds of URLs. For a folder or a missing file, it returns the
    path although no file is there.
    """
    refuses: tuple[str, ...] = feature((), tuple(REFUSED), example=_EXAMPLE)
    """The resolver rejects these kinds of URLs."""
    canonical: bool = feature(False)
    """If it rejects a file's usual URL, it rejects other spellings too, such as `//a.txt`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Mount:
    """The behavior of a URL prefix at which one of the roots is served."""

    index: bool = False
    """Whether a request for a directory returns its index.html."""
    listing: bool = False
    """Whether a request for a directory without an index returns a listing."""
    hidden: bool = True
    """Whether names that start with a dot are served like other files."""
    withheld: tuple[str, ...] = ()
    """The prefixes of names that the server's rules cover, which are not ordinary files."""
    only: re.Pattern[bytes] | None = None
    """The pattern that a path must match to be served. None allows all paths."""


Ask = Callable[[Request], Answer]


@dataclasses.dataclass(frozen=True, slots=True)
class FileServer:
    """A subject of this target. `ask` sends one request and returns the response with any error."""

    name: str
    ask: Ask
    site: Site
    mounts: Mapping[bytes, Mount]
    """Maps a path prefix, such as `/static` or the empty prefix, to its behavior."""
    expects: Callable[[Request], Answer | None] | None = None
    """Returns the exact expected response, if the server's rules are fully specified."""
    monitor: ResponseMonitor = dataclasses.field(default_factory=ResponseMonitor)
    """The health of a user's server. Other subjects record nothing in it."""
    watch: Callable[[], contextlib.AbstractContextManager[None]] = contextlib.nullcontext
    """Returns the context of one execution, which reports the death of a user's server."""
    root_name: bytes = b""
    """The name of the user's own root, if the server does not serve the test site."""
    project: pathlib.Path | None = None
    """A folder below which a user's server may have its files."""
    refuses_links: bool = False
    """Whether the user has declared that no symbolic link may be followed out of the root."""

    def __post_init__(self) -> None:
        mount_prefixes.announce(self.mounts)

    def parse(self, data: bytes) -> Request:
        """Convert `data` to a request, and replace `{etag}` with the server's tag for the file."""
        if self.root_name:
            sibling = urllib.parse.quote_from_bytes(self.root_name + b"_private")
            data = data.replace(SIBLING.encode(), sibling.encode())
        request = parse(data, self.site)
        if not any(ETAG in value for _, value in request.headers):
            return request
        etag = self.ask(Request(b"GET", request.target)).header(b"etag") or b'"none"'
        headers = tuple((name, value.replace(ETAG, etag)) for name, value in request.headers)
        return dataclasses.replace(request, headers=headers)
