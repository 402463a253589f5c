"""The adapter for a server in the project's settings, which has a command or an address."""

from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.path.checks.untested_server import ResponseMonitor
from fuzzfarm.targets.path.inputs import canaries, mount_prefixes, site
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.path.subjects import tcp
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.servers.launcher import open_server
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings, from_record
from fuzzfarm.targets.toolkit.servers.usage import watched

PLANT: Final = (
    "run `python -m fuzzfarm.targets.path.inputs.canaries ROOT` with the folder in `root`"
)
REFUSE: Final = 'links = "refuse"'
TEST_SITE: Final = "with {root} in the command, and without the key `root`"


def server(record: Mapping[str, Any]) -> FileServer:
    """Return the server of an entry. Raise FarmError if the entry is wrong or nothing responds."""
    settings = from_record(record)
    if "site" in record:
        shared = site.Site(pathlib.Path(record["site"]), is_read_only=True)
        return _Configured(settings, shared).subject
    return _Configured(settings, site.make_public() if settings.command else site.make()).subject


class _Configured:
    """A user's server, and the folder that it is expected to serve."""

    def __init__(self, settings: ServerSettings, test_site: site.Site) -> None:
        self._mount = _mount(settings)
        self._own_root = _own_root(settings)
        self._site = test_site
        self._serves_site = self._own_root is None and settings.mentions("root")
        self._refuses_links = _refuses_links(settings, serves_site=self._serves_site)
        self._server = open_server(settings, prepare=self._prepare)
        self._client = (
            tcp.LaunchedClient(self._server)
            if settings.command
            else tcp.Client(self._server.address, settings.address)
        )
        self._is_surveyed = False
        self._monitor = monitor = ResponseMonitor()
        if not self._refuses_links:
            monitor.links_declaration = REFUSE if self._serves_site else f"{REFUSE} {TEST_SITE}"
        self.subject = FileServer(
            settings.name,
            lambda request: monitor.note(self._client.ask(request)),
            self._site,
            monitor=monitor,
            watch=self._watch,
            root_name=os.fsencode(self._own_root.name) if self._own_root else b"",
            project=self._own_root,
            refuses_links=self._refuses_links,
        )

    def _prepare(self, _folder: pathlib.Path) -> dict[str, object]:
        test_root = self._site.strict if self._refuses_links else self._site.lenient
        return {"root": self._own_root or test_root}

    @contextlib.contextmanager
    def _watch(self) -> Iterator[None]:
        """Run one execution. The first one starts the server, because workers are forked."""
        with watched(self._server, client_examines=True):
            if not self._is_surveyed:
                self._survey()
                self._is_surveyed = True
            yield

    def _survey(self) -> None:
        """Find the prefixes at which the server has files, and check the canaries."""
        given = () if self._mount is None else (self._mount,)
        if self._own_root is None and not self._serves_site:
            mount_prefixes.announce(given or self._client.guess_mounts())
            return
        found = self._controlled(given or mount_prefixes.USUAL)
        mount_prefixes.announce(found or given)
        if self._own_root is not None and not canaries.are_planted(self._own_root):
            self._monitor.canaries = f"no canary file lies next to the root: {PLANT}"
        elif not found:
            prefix = (self._mount or b"").decode()
            fix = "check `mount`, and that the server may read its root"
            self._monitor.canaries = f"the server does not serve {prefix}/{site.CONTROL}: {fix}" + (
                f", and {PLANT}" if self._own_root else ""
            )
        else:
            self._monitor.canaries = ""

    def _controlled(self, prefixes: tuple[bytes, ...]) -> tuple[bytes, ...]:
        """Return the prefixes below which the server serves the control file."""
        name = b"/" + site.CONTROL.encode()
        bodies = {it: self._client.ask(Request(b"GET", it + name)).body for it in prefixes}
        return tuple(prefix for prefix, body in bodies.items() if site.CONTROL_TEXT in body)


def _mount(settings: ServerSettings) -> bytes | None:
    """Return the prefix without a trailing slash, or None if the entry names none."""
    mount = settings.mount
    if not mount:
        return None
    if not mount.startswith("/") or any(it in "?#" or not "!" <= it <= "~" for it in mount):
        raise FarmError(
            f"[{TABLE}.{settings.name}]: mount is {mount!r}: write the start of a URL's path, "
            'such as "/static", with percent escapes for spaces and other letters'
        )
    return mount.rstrip("/").encode()


def _refuses_links(settings: ServerSettings, *, serves_site: bool) -> bool:
    """Return whether the entry declares that links are refused, which needs the test site."""
    where = f"[{TABLE}.{settings.name}]"
    if settings.links not in ("follow", "refuse"):
        raise FarmError(f'{where}: links is {settings.links!r}: write "follow" or "refuse"')
    if settings.links == "refuse" and not serves_site:
        raise FarmError(f"{where}: only the test site has links to check: use {REFUSE} {TEST_SITE}")
    return settings.links == "refuse"


def _own_root(settings: ServerSettings) -> pathlib.Path | None:
    if not settings.root:
        return None
    root = pathlib.Path(settings.project, settings.root).resolve()
    if not root.is_dir():
        raise FarmError(
            f"[{TABLE}.{settings.name}]: root {root} is not a folder: "
            "name the folder that the server serves"
        )
    return root
