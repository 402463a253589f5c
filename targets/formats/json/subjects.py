"""Adapters for the standard `json` module, orjson and ujson, and helpers for all JSON subjects."""

from __future__ import annotations

import dataclasses
import importlib
import io
import json as second
import math
import re
import zlib
from collections.abc import Callable, Iterable
from typing import Any, Final

from fuzzfarm.targets.formats.flat import Parts, flat, leaf
from fuzzfarm.targets.formats.implementation import (
    Decode,
    DecodeOutcome,
    Encode,
    Encoder,
    Implementation,
    Partner,
    Refused,
    refusal,
)
from fuzzfarm.targets.formats.json.entry_points import entry_points
from fuzzfarm.targets.formats.json.grammar import GRAMMAR
from fuzzfarm.targets.formats.json.reader import JsonError, read
from fuzzfarm.targets.formats.json.values import Hooked, Rules, build, expected
from fuzzfarm.targets.toolkit.deviations import Exemption

Errors = tuple[type[BaseException], ...]
_INFINITIES: Final = (leaf(math.inf)[1], leaf(-math.inf)[1])
_SELDOM: Final = {-1: 500, -70_000: 500, 70_000: 20}
"""Maps an indent to N, to try it on only one in N values, because it crashes some releases."""
_MOST_BLANKS: Final = 2_000_000
"""A large indent is skipped for a value if it could produce more bytes than this."""
SURROGATE: Final = re.compile(rb"\\u[dD][89a-fA-F]")
_CONSTANT: Final = re.compile(rb"NaN|Inf")
_LONG: Final = re.compile(rb"[0-9]{19}")


def strict(data: bytes) -> object:
    """Parse `data` with the strict reader, and raise Refused if it is not JSON."""
    try:
        return read(data)
    except JsonError as error:
        raise refusal(error) from None


def _no_constant(_name: str) -> object:
    raise ValueError("a constant that JSON has not")


def _written(data: bytes) -> object:
    """Parse an encoder's output with the fast standard library, or else with the strict reader."""
    try:
        return second.loads(data.decode(), parse_constant=_no_constant)
    except (ValueError, RecursionError):
        return strict(data)


def partner(*exemptions: Exemption) -> tuple[Partner, ...]:
    """Return the strict reader as a partner, with the subject's known deviations."""
    return (Partner("the strict reader", strict, flat, exemptions),)


def _accepts(pattern: re.Pattern[bytes]) -> Callable[[bytes, DecodeOutcome, DecodeOutcome], bool]:
    def applies(data: bytes, mine: DecodeOutcome, theirs: DecodeOutcome) -> bool:
        return mine.accepted and not theirs.accepted and pattern.search(data) is not None

    return applies


def refuses(pattern: re.Pattern[bytes]) -> Callable[[bytes, DecodeOutcome, DecodeOutcome], bool]:
    """Return an `Exemption` test for inputs that match `pattern` and only the subject rejects."""

    def applies(data: bytes, mine: DecodeOutcome, theirs: DecodeOutcome) -> bool:
        return theirs.accepted and not mine.accepted and pattern.search(data) is not None

    return applies


def _because(*words: str) -> Callable[[bytes, DecodeOutcome, DecodeOutcome], bool]:
    def applies(_data: bytes, mine: DecodeOutcome, _theirs: DecodeOutcome) -> bool:
        return mine.refused is not None and any(word in mine.refused.lower() for word in words)

    return applies


def _reader_is_at_its_limit(_data: bytes, _mine: DecodeOutcome, theirs: DecodeOutcome) -> bool:
    return theirs.refused is not None and theirs.refused.startswith("LongInteger")


CONSTANTS: Final = Exemption(
    "JSON constants", "the parser documents that it accepts NaN and Infinity", _accepts(_CONSTANT)
)


def _is_infinite(value: object) -> bool:
    """Return whether `value` contains a number outside the range of a double."""
    return any(
        (kind == "float" and held in _INFINITIES)
        or (isinstance(held, int) and held.bit_length() >= 1024)
        for kind, held in flat(value)
    )


BYTE_ORDER_MARK: Final = Exemption(
    "JSON byte order mark",
    "RFC 8259 section 8.1 lets parsers ignore a byte order mark",
    lambda data, mine, _theirs: mine.accepted and data.startswith(b"\xef\xbb\xbf"),
)
DEPTH: Final = Exemption(
    "JSON depth", "the parser documents a nesting limit", _because("recursion", "depth limit")
)
OVERFLOW: Final = Exemption(
    "JSON overflow",
    "RFC 8259 section 6 allows range limits, so numbers beyond a double may be rejected",
    lambda _data, mine, theirs: mine.refused is not None and _is_infinite(theirs.value),
)
LONG_INTEGERS: Final = Exemption(
    "JSON long integers",
    "Python's limit on integer digits applies to only one of the two parsers",
    _reader_is_at_its_limit,
)


def decoder(loads: Callable[..., Any], errors: Errors, **options: Any) -> Decode:
    """Wrap `loads` with options, and convert its documented errors to Refused."""

    def decode(data: bytes) -> object:
        try:
            return loads(data, **options)
        except errors as error:
            raise refusal(error) from None

    return decode


def text_decoder(loads: Callable[..., Any], errors: Errors, **options: Any) -> Decode:
    """Wrap `loads` to receive str, for parsers that accept bytes in encodings other than UTF-8."""
    return decoder(lambda data, **given: loads(data.decode(), **given), errors, **options)


def _encode(dumps: Callable[..., Any], errors: Errors, options: dict[str, Any]) -> Encode:
    indent = options.get("indent")
    wide = indent if isinstance(indent, int) and indent >= 1000 else 0
    rarity = next((one_of for limit, one_of in _SELDOM.items() if indent == limit), 1)

    def encode(value: object) -> bytes:
        if wide and wide * len(flat(value, _opaque)) ** 2 > _MOST_BLANKS:
            raise Refused("written with this indent it would fill the memory")
        if rarity > 1 and zlib.crc32(repr(flat(value, _opaque)).encode()) % rarity:
            raise Refused("not tried on each value")
        try:
            written = dumps(value, **options)
            return written if isinstance(written, bytes) else written.encode()
        except errors as error:
            raise refusal(error) from None

    return encode


def _describe(option: tuple[str, Any]) -> str:
    """Format an option for a crash key, identically in every process."""
    name, value = option
    return name if callable(value) else f"{name}={value!r}"


def _opaque(value: object) -> Parts | None:
    """Treat a `Hooked` object as a leaf, because calling its hooks may raise an error."""
    return (("object", ()), ()) if isinstance(value, Hooked) else None


def encoders(
    module: Any,
    errors: Errors,
    options: Iterable[dict[str, Any]],
    rules: Rules,
) -> dict[str, Encoder]:
    """Return an encoder for each of `options` that this release supports. Each must write JSON."""
    dumps, sorting = module.dumps, getattr(module, "OPT_SORT_KEYS", 0)
    in_order = expected(Rules(), is_sorted=True)
    found = {}
    for given in options:
        try:
            dumps("", **given)
        except (TypeError, ValueError):  # this release lacks the option
            continue
        name = ", ".join(map(_describe, given.items())) or "default"
        is_sorted = bool(given.get("sort_keys") or given.get("option", 0) & sorting)
        bits = given.get("int_as_string_bitcount") or (53 if "bigint_as_string" in given else None)
        own = dataclasses.replace(rules, text_from_bits=bits) if bits else rules
        normal, keeps = in_order if is_sorted else None, expected(own, is_sorted=is_sorted)
        encode = _encode(dumps, errors, given)
        found[name] = Encoder(encode, normal, keeps, decode=_written, canonical=False)
    return found


def json() -> Implementation:
    """Return the adapter for the standard `json`, which raises RecursionError for deep nesting."""
    module = importlib.import_module("json")
    errors: Errors = (ValueError, RecursionError)
    given: tuple[dict[str, Any], ...] = (
        {},
        {"ensure_ascii": False},
        {"indent": 2},
        {"indent": "\t", "ensure_ascii": False},
        {"separators": (",", ":")},
    )
    rules = Rules()
    return Implementation(
        name="json",
        decode=text_decoder(module.loads, errors),
        normal=flat,
        partners=partner(CONSTANTS, DEPTH, LONG_INTEGERS),
        encoders=encoders(module, (ValueError, TypeError, RecursionError), given, rules),
        build=build(rules),
        cuts=GRAMMAR.cuts,
        deep_bytes=64 * 1024,
        guide=strict,
    )


def orjson() -> Implementation:
    """Return the adapter for orjson, with the options that change its output."""
    module = importlib.import_module("orjson")
    flags = ("OPT_INDENT_2", "OPT_SORT_KEYS", "OPT_APPEND_NEWLINE", "OPT_STRICT_INTEGER")
    extra = getattr(module, "OPT_NON_STR_KEYS", 0)
    given: list[dict[str, Any]] = [{}, {"option": extra}]
    for flag in flags:
        value = getattr(module, flag, 0)
        given += [{"option": value}, {"option": value | extra}]
    given.append({"option": module.OPT_INDENT_2 | module.OPT_SORT_KEYS})
    rules = Rules(nan=None, extras=True, surrogates=False, integer_bits=64)
    surrogates = Exemption(
        "orjson surrogates",
        "orjson documents that it requires strict UTF-8 without lone surrogates",
        refuses(SURROGATE),
    )
    long = Exemption(
        "orjson long integers",
        "orjson documents that integers beyond 64 bits become floats",
        lambda data, mine, _theirs: mine.accepted and _LONG.search(data) is not None,
    )
    decode = decoder(module.loads, (module.JSONDecodeError,))
    return Implementation(
        name="orjson",
        decode=decode,
        normal=flat,
        variants=entry_points(
            "orjson",
            (decode, flat),
            (module.JSONDecodeError,),
            {
                "text": module.loads,
                "bytearray": lambda data: module.loads(bytearray(data)),
                "memoryview": lambda data: module.loads(memoryview(data)),
            },
            text=("text",),
        ),
        partners=partner(surrogates, long, OVERFLOW, DEPTH, LONG_INTEGERS),
        encoders=encoders(module, (module.JSONEncodeError,), given, rules),
        build=build(rules),
        cuts=GRAMMAR.cuts,
        guide=strict,
    )


def by_name(value: object) -> object:
    """Return a replacement for an unsupported object. This is the encoders' `default` hook."""
    return [type(value).__name__, {"é": 1.5}]


def ujson() -> Implementation:
    """Return the adapter for ujson, whose decoder documents ValueError."""
    module = importlib.import_module("ujson")
    errors: Errors = (ValueError,)
    refused: Errors = (ValueError, TypeError, OverflowError)
    given: tuple[dict[str, Any], ...] = (
        {},
        {"ensure_ascii": False},
        {"indent": 1},
        {"indent": 4, "ensure_ascii": False},
        {"indent": 3, "escape_forward_slashes": False},
        {"indent": 1000},
        {"indent": 70_000},
        {"indent": -1},
        {"indent": -70_000},
        {"sort_keys": True},
        {"default": by_name},
        {"escape_forward_slashes": False},
        {"encode_html_chars": True},
        {"encode_html_chars": True, "ensure_ascii": False, "indent": 2},
        {"separators": (" , ", " : ")},
        {"separators": (",", ":"), "indent": 2},
        {"reject_bytes": False},
        {"allow_nan": False},
    )
    rules = Rules(keys=True, decimals=True, hooks=True)
    decode = decoder(module.loads, errors)
    return Implementation(
        name="ujson",
        decode=decode,
        normal=flat,
        variants=entry_points(
            "ujson",
            (decode, flat),
            errors,
            {"text": module.loads, "file": lambda text: module.load(io.StringIO(text))},
            text=("text", "file"),
        ),
        partners=partner(CONSTANTS, DEPTH, LONG_INTEGERS),
        encoders=encoders(module, refused, given, rules),
        build=build(rules),
        cuts=GRAMMAR.cuts,
        guide=strict,
    )
