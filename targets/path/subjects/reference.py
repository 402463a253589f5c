"""The adapter for the reference resolver, whose rules are fully specified."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.path.inputs.site import Site, make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.path.reference.contract import Rules
from fuzzfarm.targets.path.reference.resolver import Config, Resolver

MOUNTS: Final = {
    b"": Mount(
        index=True,
        hidden=False,
        withheld=("vendor", "uploads", "wp-config.php", "app.php", "lib/", "odd", "_farm"),
    )
}


def config(site: Site) -> Config:
    """Return the configuration of the reference resolver."""
    return Config(
        root=site.strict,
        sites=site.sites,
        blocked=(b"/vendor/*", b"/wp-config.php", b"/uploads/*.php", b"/odd/"),
        allowed_php=(b"/index.php", b"/app.php"),
    )


def server() -> FileServer:
    """Return a server with a default site, and a site for each host that has a directory."""
    site = make()
    settings = config(site)
    return FileServer(
        "reference", Resolver(settings).answer, site, MOUNTS, Rules(settings).expected
    )
