"""Declares the subjects that parse HTTP/1, without importing their packages."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Inputs, Subject

_GRAMMAR: Final = "fuzzfarm.targets.formats.http1.grammar"
_ADAPTERS: Final = "fuzzfarm.targets.formats.http1.subjects"
BOTH: Final = Inputs(
    name="http1",
    grammar=f"{_GRAMMAR}:GRAMMAR",
    seeds="http1",
    dictionary="http1.txt",
)
REQUESTS: Final = Inputs(
    name="http1-requests",
    grammar=f"{_GRAMMAR}:REQUESTS",
    seeds="http1",
    dictionary="http1.txt",
)
SUBJECTS: Final[dict[str, Subject]] = {
    "http1-reference": Subject(
        adapter=f"{_ADAPTERS}:reference_http1",
        summary="fuzzfarm's strict parser of HTTP/1.1 connections",
        instrument=("fuzzfarm.targets.formats.http1.reference",),
        inputs=BOTH,
    ),
    "h11": Subject(
        adapter=f"{_ADAPTERS}:h11",
        summary="h11's Connection, as a server and as a client",
        package="h11",
        instrument=("h11",),
        requires=("h11>=0.9",),
        inputs=BOTH,
    ),
    "waitress": Subject(
        adapter=f"{_ADAPTERS}:waitress",
        summary="waitress's request parser with its body receivers",
        package="waitress",
        instrument=("waitress.parser", "waitress.receiver", "waitress.utilities"),
        requires=("waitress>=1.3",),
        inputs=REQUESTS,
    ),
    "gunicorn": Subject(
        adapter=f"{_ADAPTERS}:gunicorn",
        summary="gunicorn's Python request parser, including bodies",
        package="gunicorn",
        instrument=("gunicorn.http",),
        requires=("gunicorn>=20",),
        # Old releases find their plug-ins through pkg_resources.
        pins={"<21": ("setuptools<81",)},
        inputs=REQUESTS,
    ),
    "aiohttp-http1": Subject(
        adapter=f"{_ADAPTERS}:aiohttp",
        summary="aiohttp's Python parsers for requests and responses",
        package="aiohttp",
        instrument=("aiohttp.http_parser",),
        requires=("aiohttp>=3.7",),
        inputs=BOTH,
    ),
}
