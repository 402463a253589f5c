"""What a subject provides: a resolver with its features, or a server that answers requests."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import pathlib
import urllib.parse
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.checks.untested_server import ResponseMonitor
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


Ask = Callable[[Request], Answer]


@dataclasses.dataclass(frozen=True, slots=True)
class FileServer:
    """A server or an application. `ask` returns the response to one request, with any error."""

    name: str
    ask: Ask
    site: Site
    monitor: ResponseMonitor = dataclasses.field(default_factory=ResponseMonitor)
    """The health of the server."""
    watch: Callable[[], contextlib.AbstractContextManager[None]] = contextlib.nullcontext
    """Returns the context of one execution, which reports the death of a user's server."""
    root_name: bytes = b""
    """The name of the user's own root, if the server does not serve the test site."""
    project: pathlib.Path | None = None
    """A folder below which a user's server may have its files."""
    refuses_links: bool = False
    """Whether the user has declared that no symbolic link may be followed out of the root."""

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
