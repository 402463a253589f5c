"""Declares the subjects that parse forms, without importing their packages."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Inputs, Subject

_GRAMMAR: Final = "fuzzfarm.targets.formats.multipart.grammar"
_ADAPTERS: Final = "fuzzfarm.targets.formats.multipart.subjects"
FORMS: Final = Inputs(
    name="multipart",
    grammar=f"{_GRAMMAR}:GRAMMAR",
    seeds="multipart",
    dictionary="multipart.txt",
)

SUBJECTS: Final[dict[str, Subject]] = {
    "multipart-reference": Subject(
        adapter=f"{_ADAPTERS}:reference_forms",
        summary="fuzzfarm's strict form parser",
        instrument=("fuzzfarm.targets.formats.multipart.reference",),
        inputs=FORMS,
    ),
    "python-multipart": Subject(
        adapter=f"{_ADAPTERS}:python_multipart",
        summary="python-multipart's streaming form parser and its parameter parser",
        package="python-multipart",
        # The module is `multipart` before 0.0.13 and `python_multipart` in later releases.
        instrument=("multipart", "python_multipart"),
        requires=("python-multipart>=0.0.5",),
        inputs=FORMS,
    ),
    "multipart": Subject(
        adapter=f"{_ADAPTERS}:defnull_multipart",
        summary="the multipart package's WSGI function and its incremental push parser",
        package="multipart",
        requires=("multipart>=0.2.4",),
        instrument=("multipart",),
        inputs=FORMS,
    ),
    "werkzeug-forms": Subject(
        adapter=f"{_ADAPTERS}:werkzeug_forms",
        summary="werkzeug's form parser and its incremental decoder",
        package="werkzeug",
        instrument=("werkzeug.formparser", "werkzeug.sansio.multipart", "werkzeug.http"),
        requires=("werkzeug>=2",),
        inputs=FORMS,
    ),
    "aiohttp-forms": Subject(
        adapter="fuzzfarm.targets.formats.multipart.aiohttp_forms:aiohttp_forms",
        summary="aiohttp's multipart reader, reading parts whole and in chunks",
        package="aiohttp",
        instrument=("aiohttp.multipart",),
        requires=("aiohttp>=3.7",),
        inputs=FORMS,
    ),
}
