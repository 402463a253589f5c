"""Resolvers of URL paths, and servers of static files."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.path.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import (
    CODE,
    Fuzz,
    Inputs,
    Subject,
    Target,
    kit_subject,
    shipped_subject,
)

GRAMMAR: Final = "fuzzfarm.targets.path.inputs.grammar:GRAMMAR"
PATHS: Final = Inputs("paths", grammar="fuzzfarm.targets.path.inputs.grammar:PATHS")
KIT: Final = "fuzzfarm.targets.path.subjects.kit:KIT"
ATTACHED: Final = ("wsgi", "asgi", "tcp", "server")
"""The user's own servers, whose files are unknown."""
YOURS: Final = kit_subject("path", KIT, "your resolver: resolve(root, url_path)", PATHS)
_REFUSED_BY_REFERENCE: Final = (
    "hidden-files,hidden-links,scripts,missing-files,slashed-files,parent-segments,above-root,"
    "encoded-slashes,bare-folders,special-files,nul,invalid-utf8"
)

_CHECKS: Final = {
    "contain": Fuzz(
        check="fuzzfarm.targets.path.checks.contain:check",
        summary="nothing outside the root is read or revealed, and no redirect leaves the host",
        grammar=GRAMMAR,
        weight=2.0,
        sensitive=True,
    ),
    "serve": Fuzz(
        check="fuzzfarm.targets.path.checks.serve:check",
        summary="a request gets the file or range that it names, and preconditions hold",
        grammar=GRAMMAR,
        weight=2.0,
        sensitive=True,
    ),
    "total": Fuzz(
        check="fuzzfarm.targets.path.checks.total:check",
        summary="every request gets a well-formed response that is not a server error",
        grammar=GRAMMAR,
        sensitive=True,
    ),
    "linear": Fuzz(
        check="fuzzfarm.targets.path.checks.linear:check",
        summary="response time grows at most linearly with the length of the request",
        grammar=GRAMMAR,
        subjects=ATTACHED,
        seeds="linear",
        max_size_bytes=1024,
        timeout_s=20.0,
        weight=1.0,
        sensitive=True,
    ),
}


def _with_resolvers(name: str, check: Fuzz) -> Fuzz:
    """Return a check of servers, whose place the kit's check takes on a resolver."""
    if check.subjects is not None and CODE not in check.subjects:
        return check
    of_kit = dataclasses.replace(check, check=f"{KIT}.runners.{name}")
    return dataclasses.replace(check, for_code=of_kit)


TARGET = Target(
    subjects={
        "reference": shipped_subject(
            YOURS,
            "fuzzfarm.targets.path.reference.resolver:resolve"
            f"?decodes&links=refuse&canonical&refuses={_REFUSED_BY_REFERENCE}",
            "fuzzfarm's resolver, with rules for links, hidden files and scripts",
            instrument=("fuzzfarm.targets.path.reference.resolver",),
        ),
        "wsgi": Subject(
            adapter="fuzzfarm.targets.path.subjects.attached:wsgi_app",
            summary="your WSGI application",
            is_application=True,
            argument="MODULE:APP",
        ),
        "asgi": Subject(
            adapter="fuzzfarm.targets.path.subjects.attached:asgi_app",
            summary="your ASGI application",
            is_application=True,
            argument="MODULE:APP",
        ),
        "tcp": Subject(
            adapter="fuzzfarm.targets.path.subjects.attached:server_at",
            summary="your HTTP server, running on this machine",
            argument="HOST:PORT",
        ),
        "server": Subject(
            adapter="fuzzfarm.targets.path.subjects.configured_server:server",
            summary="your HTTP server, with its command or address in pyproject.toml",
            argument="NAME",
            describe="fuzzfarm.targets.path.subjects.server_description:described",
        ),
        CODE: YOURS,
    },
    checks={name: _with_resolvers(name, check) for name, check in _CHECKS.items()},
    faults=FAULTS,
    explainer="fuzzfarm.targets.path.explaining.explainer:EXPLAINER",
)
