"""Parsers of CBOR, JSON, TOML, MessagePack, ASN.1, multipart forms, HTTP/1 and cookies."""

from __future__ import annotations

from types import MappingProxyType

from fuzzfarm.targets.formats.cookies import entries as cookies
from fuzzfarm.targets.formats.faults import FAULTS
from fuzzfarm.targets.formats.http1 import entries as http1
from fuzzfarm.targets.formats.multipart import entries as multipart
from fuzzfarm.targets.toolkit.kinds import Fuzz, Inputs, Subject, Target
from fuzzfarm.targets.toolkit.sizes import ROOM_BYTES


def _format(name: str) -> Inputs:
    """Return the seeds, dictionary and grammar of the format in the subpackage `name`."""
    grammar = f"fuzzfarm.targets.formats.{name}.grammar:GRAMMAR"
    return Inputs(name, seeds=name, dictionary=f"{name}.txt", grammar=grammar)


CBOR, JSON, TOML, MSGPACK, ASN1 = map(_format, ("cbor", "json", "toml", "msgpack", "asn1"))

SUBJECTS: dict[str, Subject] = {
    "reference": Subject(
        adapter="fuzzfarm.targets.formats.cbor.subjects:reference",
        summary="fuzzfarm's strict CBOR decoder and encoder",
        instrument=("fuzzfarm.targets.formats.cbor.reference",),
        inputs=CBOR,
    ),
    "cbor2-c": Subject(
        adapter="fuzzfarm.targets.formats.cbor.subjects:cbor2_c",
        summary="cbor2's native code (C, or Rust from 6.0) with every encoder option",
        package="cbor2",
        # Native code gives no coverage, so the reference parses the same bytes (see `guide`).
        instrument=("fuzzfarm.targets.formats.cbor.reference", "cbor2"),
        requires=("cbor2>=5",),
        inputs=CBOR,
    ),
    "cbor2-pure": Subject(
        adapter="fuzzfarm.targets.formats.cbor.subjects:cbor2_pure",
        summary="cbor2's Python code, or from 6.0 its native code on file objects",
        package="cbor2",
        instrument=("cbor2", "fuzzfarm.targets.formats.cbor.reference"),
        requires=("cbor2>=5",),
        inputs=CBOR,
    ),
    "json": Subject(
        adapter="fuzzfarm.targets.formats.json.subjects:json",
        summary="the standard library's json module",
        instrument=("fuzzfarm.targets.formats.json.reader",),
        inputs=JSON,
    ),
    "orjson": Subject(
        adapter="fuzzfarm.targets.formats.json.subjects:orjson",
        summary="orjson with the options that change its output",
        package="orjson",
        instrument=("fuzzfarm.targets.formats.json.reader",),
        requires=("orjson>=3",),
        inputs=JSON,
    ),
    "ujson": Subject(
        adapter="fuzzfarm.targets.formats.json.subjects:ujson",
        summary="ujson with every encoder option",
        package="ujson",
        instrument=("fuzzfarm.targets.formats.json.reader",),
        requires=("ujson>=1.35",),
        inputs=JSON,
    ),
    "simplejson": Subject(
        adapter="fuzzfarm.targets.formats.json.drop_in:simplejson",
        summary="simplejson with and without its C speedups",
        package="simplejson",
        instrument=("fuzzfarm.targets.formats.json.reader", "simplejson"),
        requires=("simplejson>=3.10",),
        inputs=JSON,
    ),
    "python-rapidjson": Subject(
        adapter="fuzzfarm.targets.formats.json.drop_in:rapidjson",
        summary="python-rapidjson, the binding of RapidJSON",
        package="python-rapidjson",
        instrument=("fuzzfarm.targets.formats.json.reader",),
        requires=("python-rapidjson>=1",),
        inputs=JSON,
    ),
    "tomlkit": Subject(
        adapter="fuzzfarm.targets.formats.toml.subjects:tomlkit",
        summary="tomlkit's parser, style-preserving writer and editing API",
        package="tomlkit",
        instrument=("tomlkit",),
        requires=("tomlkit>=0.5",),
        pins={">=0.14": ("tomli>=2.4,<3",)},  # the second parser for TOML 1.1
        inputs=TOML,
    ),
    "tomllib": Subject(
        adapter="fuzzfarm.targets.formats.toml.subjects:tomllib",
        summary="the standard library's tomllib module",
        instrument=("tomllib",),
        inputs=TOML,
    ),
    "tomli": Subject(
        adapter="fuzzfarm.targets.formats.toml.subjects:tomli",
        summary="tomli, which is compiled if its wheel is",
        package="tomli",
        instrument=("tomllib", "tomli"),
        requires=("tomli>=1",),
        inputs=TOML,
    ),
    "rtoml": Subject(
        adapter="fuzzfarm.targets.formats.toml.subjects:rtoml",
        summary="rtoml, which is written in Rust",
        package="rtoml",
        instrument=("tomllib",),
        requires=("rtoml>=0.7",),
        pins={">=0.13": ("tomli>=2.4,<3",)},  # the second parser for TOML 1.1
        inputs=TOML,
    ),
    "msgpack-c": Subject(
        adapter="fuzzfarm.targets.formats.msgpack.subjects:msgpack_c",
        summary="msgpack's C code: unpackb, Unpacker and Packer with their options",
        package="msgpack",
        instrument=("fuzzfarm.targets.formats.msgpack.reader", "msgpack.fallback"),
        requires=("msgpack>=1",),
        inputs=MSGPACK,
    ),
    "msgpack-pure": Subject(
        adapter="fuzzfarm.targets.formats.msgpack.subjects:msgpack_pure",
        summary="msgpack's Python fallback",
        package="msgpack",
        instrument=("msgpack.fallback",),
        requires=("msgpack>=1",),
        inputs=MSGPACK,
    ),
    "ormsgpack": Subject(
        adapter="fuzzfarm.targets.formats.msgpack.rust:ormsgpack",
        summary="ormsgpack, which is written in Rust",
        package="ormsgpack",
        instrument=("fuzzfarm.targets.formats.msgpack.reader",),
        requires=("ormsgpack>=1",),
        inputs=MSGPACK,
    ),
    "pyasn1": Subject(
        adapter="fuzzfarm.targets.formats.asn1.subjects:pyasn1",
        summary="pyasn1: BER, CER and DER without a schema, and its native codec",
        package="pyasn1",
        instrument=("pyasn1",),
        requires=("pyasn1>=0.4.6",),
        inputs=ASN1,
    ),
}

_READ_ONLY = ("tomllib", "tomli")
_WITH_STATE = (
    "reference",
    "cbor2-c",
    "cbor2-pure",
    "msgpack-c",
    "msgpack-pure",
    *http1.SUBJECTS,
    *(name for name in multipart.SUBJECTS if name != "multipart-reference"),
)
"""The subjects that have a reusable decoder or accept their input in chunks."""

TARGET = Target(
    subjects=MappingProxyType(
        {**SUBJECTS, **http1.SUBJECTS, **multipart.SUBJECTS, **cookies.SUBJECTS}
    ),
    checks={
        "total": Fuzz(
            check="fuzzfarm.targets.formats.total:check",
            summary="raises only documented errors, bounds its memory and survives deep nesting",
            max_size_bytes=16 * 1024,
            max_resized_bytes=ROOM_BYTES,
        ),
        "agree": Fuzz(
            check="fuzzfarm.targets.formats.agree:check",
            summary="accepts the same inputs as a second parser and returns the same values",
            max_size_bytes=16 * 1024,
            max_resized_bytes=ROOM_BYTES,
            weight=1.5,
        ),
        "roundtrip": Fuzz(
            check="fuzzfarm.targets.formats.roundtrip:check",
            summary="encoded values decode to the same value with every encoder option",
            subjects=(
                *(name for name in SUBJECTS if name not in _READ_ONLY),
                "http-cookies",
                "werkzeug-fields",
            ),
            max_size_bytes=16 * 1024,
            max_resized_bytes=ROOM_BYTES,
            weight=1.5,
        ),
        "linear": Fuzz(
            check="fuzzfarm.targets.formats.linear:check",
            summary="time grows at most linearly when any part of the input is repeated",
            max_size_bytes=4096,
            growth_share=0.25,
            timeout_s=10.0,
            weight=1.5,
        ),
        "reuse": Fuzz(
            check="fuzzfarm.targets.formats.reuse:check",
            summary="the result depends neither on earlier inputs nor on the split into chunks",
            subjects=_WITH_STATE,
            max_size_bytes=16 * 1024,
            max_resized_bytes=ROOM_BYTES,
        ),
    },
    faults=FAULTS,
)
