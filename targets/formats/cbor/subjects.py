"""Adapters for the CBOR reference, and for the native and pure-Python forms of cbor2."""

from __future__ import annotations

import datetime
import decimal
import functools
import importlib
import io
from collections.abc import Callable, Mapping
from email.message import Message
from typing import Any, Final

from fuzzfarm.targets.formats.cbor import reference as own
from fuzzfarm.targets.formats.cbor.grammar import GRAMMAR, payload
from fuzzfarm.targets.formats.cbor.meaning import plain
from fuzzfarm.targets.formats.cbor.model import CborError, parts
from fuzzfarm.targets.formats.cbor.values import Natives, model
from fuzzfarm.targets.formats.cbor.wellformed import require
from fuzzfarm.targets.formats.cbor.writing import require_one_writing
from fuzzfarm.targets.formats.flat import Parts, Text, flat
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
from fuzzfarm.targets.toolkit.deviations import Exemption
from fuzzfarm.targets.toolkit.drawing import Draw

Errors = tuple[type[Exception], ...]
UTC: Final = datetime.UTC
FIRST: Final = bytes.fromhex("83d81c8161616161d81d00")
"""A document with shared values. A decoder must forget them before it reads the next document."""
_FAR: Final = datetime.datetime(2200, 1, 1, tzinfo=UTC)


def _strict(decode: Callable[[bytes], object]) -> Decode:
    def strict(data: bytes) -> object:
        try:
            return decode(data)
        except CborError as error:
            raise refusal(error) from None

    return strict


class _ReferenceStream:
    """The reference decoder as a `Stream`."""

    def __init__(self) -> None:
        self._decoder = own.Decoder()

    def feed(self, chunk: bytes) -> list[object]:
        try:
            return [flat(value, parts) for value in self._decoder.feed(chunk)]
        except CborError as error:
            raise refusal(error) from None

    def close(self) -> list[object]:
        try:
            self._decoder.close()
        except CborError as error:
            raise refusal(error) from None
        return []


def reference() -> Implementation:
    """Return the reference decoder, which is compared with an independent validator."""
    return Implementation(
        name="reference",
        decode=_strict(lambda data: own.Decoder().decode(data)),
        normal=lambda value: flat(value, parts),
        partners=(Partner("the grammar", _strict(require), flat, verdict_only=True),),
        encoders={
            "preferred": Encoder(own.encode),
            "indefinite": Encoder(lambda value: own.encode(value, indefinite=True)),
        },
        build=model,
        reusable=lambda: _strict(own.Decoder().decode),
        stream=_ReferenceStream,
        cuts=GRAMMAR.cuts,
        payload=payload,
        deep_bytes=8 * 1024,
    )


def _special(value: object) -> Parts | None:
    """Split cbor2's values for `flat`. Classes are matched by name, as each form has its own."""
    held: Any = value
    match type(value).__name__:
        case "CBORTag":
            return ("tag", held.tag), (held.value,)
        case "CBORSimpleValue":
            return ("simple", held.value), ()
        case "undefined_type" | "UndefinedType" | "undefined":
            return ("simple", 23), ()
    if isinstance(value, datetime.datetime) and value.tzinfo is not None:
        try:
            return ("instant", value.astimezone(UTC)), ()
        except OverflowError:
            return None
    if isinstance(value, decimal.Decimal) and value.is_zero():
        return ("decimal", value.as_tuple()[1:]), ()  # a zero mantissa has no sign
    if isinstance(value, Message):
        return ("mime", value.get_payload()), ()
    return None


def _normal(value: object) -> object:
    return flat(value, _special)


def _unordered(value: object) -> object:
    """Normalize a value with sorted maps. Raise Refused if the maps nest too deeply to sort."""

    def text(held: object) -> Text:
        return Text(repr(flat(held, special)))

    def special(held: object) -> Parts | None:
        if isinstance(held, Mapping):
            return ("map", tuple(sorted((text(k), text(v)) for k, v in held.items()))), ()
        return _special(held)

    try:
        return flat(value, special)
    except RecursionError:
        raise Refused("maps nested too deep to be sorted here") from None


def _within_years(value: object) -> object:
    """Normalize a value, or raise Refused if timestamps cannot represent it exactly.

    Seconds stored as a double keep microseconds for only a few centuries. A time near the start of
    year 1 or the end of year 9999 may fall outside those years in UTC. Its timestamp is then
    correct, but cannot be converted back to a `datetime`.
    """
    items = _normal(value)
    assert isinstance(items, tuple)
    for kind, held in items:
        if kind == "instant" and not 1900 <= held.year < _FAR.year:
            raise Refused("a moment too far away for microseconds in a double")
        if kind == "datetime" and held[1] is not None:
            raise Refused("a time that Python cannot represent in UTC")
        if kind == "set":
            raise Refused("members of sets are not looked into")
    return items


def _without_dates(value: object) -> object:
    items = _normal(value)
    assert isinstance(items, tuple)
    if any(kind == "date" or "datetime.date(" in repr(held) for kind, held in items):
        raise Refused("a date is documented to become a datetime")
    return items


def _reference_partner() -> Partner:
    def decode(data: bytes) -> object:
        try:
            value, _end = own.Decoder().first(data)
        except CborError as error:
            raise refusal(error) from None
        return plain(value)

    return Partner("the reference", decode, lambda value: flat(value, parts))


def _is_deep(_data: bytes, mine: DecodeOutcome, _theirs: DecodeOutcome) -> bool:
    return mine.refused is not None and "nesting" in mine.refused


MAX_DEPTH: Final = 400
"""The default nesting limit of cbor2 5.9 and later."""
_DEPTH: Final = Exemption(
    "cbor2 max_depth",
    f"cbor2 5.9 and later document a default depth limit of {MAX_DEPTH}",
    _is_deep,
)


class _Codec:
    """One of the implementations in a cbor2 release."""

    def __init__(self, name: str, modules: tuple[Any, ...], package: Any) -> None:
        def find(what: str) -> Any:
            for module in (*modules, package):
                if hasattr(module, what):
                    return getattr(module, what)
            raise ModuleNotFoundError(f"cbor2 has no {what}", name="cbor2")

        self.name = name
        self._loads, self._dumps = find("loads"), find("dumps")
        self._decoder = find("CBORDecoder")
        self._natives = Natives(find("CBORTag"), find("CBORSimpleValue"), find("undefined"))
        # The native and the pure implementation may each define their own error classes.
        self._decode_errors: Errors = (package.CBORDecodeError, find("CBORDecodeError"))
        self._encode_errors: Errors = (package.CBOREncodeError, find("CBOREncodeError"))

    def decode(self, data: bytes, **options: Any) -> object:
        try:
            return self._loads(data, **options)
        except self._decode_errors as error:
            raise refusal(error) from None

    def _decode_shared(self, data: bytes) -> object:
        """Decode with a higher depth limit if needed, as value-sharing tags count as nesting."""
        try:
            return self.decode(data)
        except Refused as refused:
            if "nesting" not in str(refused):
                raise
        return self.decode(data, max_depth=2 * MAX_DEPTH + 2)

    def hooked(self, data: bytes) -> object:
        """Decode with every hook set and with invalid UTF-8 replaced."""
        return self.decode(
            data,
            tag_hook=lambda *given: given[-1] if len(given) == 1 else given[1],
            object_hook=lambda *given: given[1] if not isinstance(given[0], dict) else given[0],
            str_errors="replace",
        )

    def entries(self) -> dict[str, Decode]:
        """Return the decoder's other entry points, which must produce the same value."""

        def from_bytes(data: bytes) -> object:
            return self._decoder(io.BytesIO()).decode_from_bytes(data)

        def behind_another(data: bytes) -> object:
            decoder = self._decoder(io.BytesIO(FIRST + data))
            decoder.decode()
            return decoder.decode()

        def quietly(read: Decode) -> Decode:
            def decode(data: bytes) -> object:
                try:
                    return read(data)
                except self._decode_errors as error:
                    raise refusal(error) from None

            return decode

        found = {
            "decode_from_bytes": quietly(from_bytes),
            "a second decode": quietly(behind_another),
        }
        return {
            name: decode
            for name, decode in found.items()
            if name != "decode_from_bytes" or hasattr(self._decoder, "decode_from_bytes")
        }

    def reusable(self) -> Decode:
        decoder = self._decoder(io.BytesIO())

        def decode(data: bytes) -> object:
            decoder.fp = io.BytesIO(data)
            try:
                return decoder.decode()
            except self._decode_errors as error:
                raise refusal(error) from None

        return decode

    def encoders(self) -> dict[str, Encoder]:
        """Return an encoder for each option of this release, and for both kinds of sharing."""
        found = {"default": Encoder(self._encode(), canonical=False)}
        keeps = {"date_as_datetime": _without_dates, "datetime_as_timestamp": _within_years}
        for option in (
            "canonical",
            "value_sharing",
            "string_referencing",
            "datetime_as_timestamp",
            "date_as_datetime",
            "indefinite_containers",
        ):
            try:
                self._dumps(0, **{option: True})
            except TypeError:
                continue
            normal = _unordered if option == "canonical" else None
            decode = self._decode_shared if option == "value_sharing" else None
            found[option] = Encoder(
                self._encode(**{option: True}), normal, keeps.get(option), decode, canonical=False
            )
        if "string_referencing" in found:
            both = self._encode(string_referencing=True, value_sharing=True)
            found["sharing both"] = Encoder(both, decode=self._decode_shared, canonical=False)
        return found

    def _encode(self, **options: Any) -> Encode:
        def encode(value: object) -> bytes:
            try:
                written: bytes = self._dumps(value, timezone=UTC, **options)
            except self._encode_errors as error:
                raise refusal(error) from None
            return written

        return encode

    def build(self, draw: Draw) -> object:
        """Generate a value for the encoder from this implementation's classes."""
        return self._natives.value(draw)

    def write(self, value: object, **options: Any) -> bytes | None:
        """Encode `value`. Return None if it is rejected or this release lacks an option."""
        refused: Errors = (*self._encode_errors, TypeError)
        try:
            return bytes(self._dumps(value, timezone=UTC, **options))
        except refused:
            return None

    def implementation(self, twin: _Codec | None, *, native: bool) -> Implementation:
        partners: tuple[Partner, ...] = (_reference_partner(),)
        if twin is not None:
            partners += (Partner(twin.name, twin.decode, _normal),)
        partners = tuple(Partner(one.name, one.decode, one.normal, (_DEPTH,)) for one in partners)
        hooked = Implementation(f"{self.name} with hooks", self.hooked, _normal)
        itself = Partner(f"{self.name} itself", self.decode, _normal)
        entries = tuple(
            Implementation(f"{self.name} by {name}", decode, _normal, (itself,), deep_bytes=0)
            for name, decode in self.entries().items()
        )
        compare = functools.partial(require_one_writing, (self, *([twin] if twin else [])))
        return Implementation(
            name=self.name,
            decode=self.decode,
            normal=_normal,
            partners=partners,
            encoders=self.encoders(),
            build=self.build,
            reusable=self.reusable,
            cuts=GRAMMAR.cuts,
            payload=payload,
            deep_bytes=512 * 1024 if native else 8 * 1024,
            variants=(hooked, *entries),
            compare=compare,
            guide=_strict(own.decode) if native else None,
        )


def _native() -> _Codec:
    package = importlib.import_module("cbor2")
    try:
        module = importlib.import_module("_cbor2")
    except ModuleNotFoundError:
        module = importlib.import_module("cbor2._cbor2")
    return _Codec("cbor2-c", (module,), package)


def _pure() -> _Codec:
    package = importlib.import_module("cbor2")
    modules = []
    for name in ("decoder", "encoder", "types"):
        try:
            modules.append(importlib.import_module(f"cbor2._{name}"))
        except ModuleNotFoundError:
            modules.append(importlib.import_module(f"cbor2.{name}"))
    return _Codec("cbor2-pure", tuple(modules), package)


def _from_files() -> _Codec:
    """Return the native implementation on file objects, which it reads incrementally."""
    package = importlib.import_module("cbor2")

    class Files:
        """A `loads` and `dumps` pair that calls cbor2's file functions."""

        @staticmethod
        def loads(data: bytes, **options: Any) -> object:
            return package.load(io.BytesIO(data), **options)

        @staticmethod
        def dumps(value: object, **options: Any) -> bytes:
            written = io.BytesIO()
            package.dump(value, written, **options)
            return written.getvalue()

    return _Codec("cbor2-pure", (Files,), package)


def _or_none(make: Callable[[], _Codec]) -> _Codec | None:
    try:
        return make()
    except ModuleNotFoundError:
        return None


def cbor2_c() -> Implementation:
    """Return cbor2's native implementation: C before 6.0, and Rust from 6.0."""
    return _native().implementation(_or_none(_pure), native=True)


def cbor2_pure() -> Implementation:
    """Return cbor2's Python implementation, or from 6.0 the native implementation on files."""
    try:
        _pure()
    except ModuleNotFoundError:
        return _from_files().implementation(None, native=True)
    # A crash in the native code would end the process, so only `cbor2-c` compares the two.
    return _pure().implementation(None, native=False)
