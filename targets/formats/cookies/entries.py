"""Declares the subjects that parse header fields, without importing their packages."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Inputs, Subject

_GRAMMAR: Final = "fuzzfarm.targets.formats.cookies.grammar"
_ADAPTERS: Final = "fuzzfarm.targets.formats.cookies.subjects"
FIELDS: Final = Inputs(
    name="fields",
    grammar=f"{_GRAMMAR}:GRAMMAR",
    seeds="fields",
    dictionary="fields.txt",
)
COOKIES: Final = Inputs(
    name="cookies",
    grammar=f"{_GRAMMAR}:COOKIES",
    seeds="fields",
    dictionary="fields.txt",
)

SUBJECTS: Final[dict[str, Subject]] = {
    "fields-reference": Subject(
        adapter=f"{_ADAPTERS}:reference_fields",
        summary="fuzzfarm's strict parser of header fields",
        instrument=("fuzzfarm.targets.formats.cookies.reference",),
        inputs=FIELDS,
    ),
    "http-cookies": Subject(
        adapter=f"{_ADAPTERS}:http_cookies",
        summary="the standard library's http.cookies module",
        instrument=("http.cookies",),
        inputs=COOKIES,
    ),
    "werkzeug-fields": Subject(
        adapter=f"{_ADAPTERS}:werkzeug_fields",
        summary="the functions in werkzeug.http that parse and write header fields",
        package="werkzeug",
        instrument=("werkzeug.http", "werkzeug.sansio.http", "werkzeug.datastructures"),
        requires=("werkzeug>=2.2",),
        inputs=FIELDS,
    ),
    "aiohttp-cookies": Subject(
        adapter=f"{_ADAPTERS}:aiohttp_cookies",
        summary="aiohttp's Cookie and Set-Cookie parsers",
        package="aiohttp",
        instrument=("aiohttp._cookie_helpers",),
        requires=("aiohttp>=3.12.15",),
        inputs=COOKIES,
    ),
}
