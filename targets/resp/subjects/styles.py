"""Learns from samples which types a parser reads, and how it represents each."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Final

from fuzzfarm.targets.kit.readers import Reader
from fuzzfarm.targets.kit.sampling import Sampler
from fuzzfarm.targets.resp.checks import outcomes
from fuzzfarm.targets.resp.checks.representation import (
    CONTAINERS,
    as_bytes,
    elements,
    leaves,
    lossless_forms,
)
from fuzzfarm.targets.resp.checks.specification import (
    AGGREGATES,
    ERRORS,
    NULLS,
    RESP2_FORMS,
    RESP3_FORMS,
    Node,
)
from fuzzfarm.targets.resp.inputs.samples import INLINE, ONE_ELEMENT, PING, SAMPLES, WORDS
from fuzzfarm.targets.resp.interface import COMMANDS, Features, Layout, ParseOutcome, Style, Trait
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.values import parts, scalars

GET_KEY: Final = b"*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n"
MOST_WRAPPERS: Final = 3
"""The number of objects around the elements of an aggregate that are looked through."""
_NO_TEXT: Final = b"\xff\xfe"
_REPLIES: Final = {b"+PONG\r\n": b"PONG", b":42\r\n": b"42", b"$4\r\nbulk\r\n": b"bulk"}
"""Frames that are no commands, and their data."""
_STATUSES: Final = (b"OK", b"PONG", b"QUEUED")
"""The fixed replies of Redis, which a client may turn into constants."""


def reads_replies(reader: Reader) -> bool:
    """Return whether the parser reads any frame that is no command.

    One frame is enough, so that one bug cannot switch the checks of all off.
    """
    for frame, data in _REPLIES.items():
        values = _values(reader, frame)
        texts = [as_bytes(leaf) or str(leaf).encode() for leaf in leaves(values)]
        if len(values) == 1 and data in texts:
            return True
    return False


def learn(sampler: Sampler, reader: Reader, features: Features) -> Style:
    """Return the style of a parser, with the traits that it has or owes."""
    style = _of_strings(sampler, reader)
    if features.reads == COMMANDS:
        style = dataclasses.replace(style, folds_name=_folding(reader))
        candidates = ["*", INLINE]
    else:
        style = _of_replies(reader, style)
        candidates = list(SAMPLES)
    # Declared limits and promises must not decide whether the samples pass.
    basic = Features(reads=features.reads, resp3=features.resp3)
    forms = []
    for form in candidates:
        trait = SAMPLES[form].trait
        if trait is None or sampler.owes(trait, is_observed=_reads(reader, form, basic, style)):
            forms.append(form)
    if _owes_bulk_errors(forms, features) and Trait.BULK_ERRORS not in sampler.code.contract.lacks:
        forms.append("!")
    separates = features.reads != COMMANDS and "|" not in forms and _separates_attributes(reader)
    style = dataclasses.replace(style, forms=frozenset(forms), separates_attributes=separates)
    style = _with_layouts(reader, style)
    return dataclasses.replace(style, misreads_null=_misreads_null(reader, basic, style))


def _owes_bulk_errors(forms: Collection[str], features: Features) -> bool:
    """Return whether a parser reads simple errors, and all other types of RESP3."""
    return "-" in forms and (features.resp3 or RESP3_FORMS - {"!"} <= set(forms))


def _separates_attributes(reader: Reader) -> bool:
    """Return whether the sample of an attribute gives its pairs, and then the annotated value."""
    values = _values(reader, SAMPLES["|"].frame)
    return len(values) == 2 and _texts(values[0]).issuperset(WORDS)


def outcome_of(reader: Reader, chunks: Iterable[bytes]) -> ParseOutcome:
    """Read one stream. An exception that is no rejection passes."""
    values, rejection = reader.until_rejection(chunks)
    if rejection is None:
        return ParseOutcome(values, None)
    return ParseOutcome(values, str(rejection), rejection.error)


def _outcome(reader: Reader, stream: bytes) -> ParseOutcome | None:
    with contextlib.suppress(Exception):  # this is a crash, which the checks will find
        return outcome_of(reader, [stream])
    return None


def _values(reader: Reader, stream: bytes) -> tuple[object, ...]:
    outcome = _outcome(reader, stream)
    return () if outcome is None else outcome.frames


def _texts(value: object) -> set[bytes]:
    return set(map(as_bytes, leaves(value)))


def _of_strings(sampler: Sampler, reader: Reader) -> Style:
    values = _values(reader, GET_KEY)
    command = scalars(values)
    replies = [scalars(_values(reader, frame)) for frame in _REPLIES]
    is_plain = len(command) == 2 and all(len(found) <= 1 for found in replies)
    if values and type(values[0]) is list:  # a class of the parser's own may have further fields
        is_plain = sampler.owes(Trait.PLAIN_LISTS, is_observed=is_plain)
    binary = scalars(_values(reader, b"*2\r\n$3\r\nGET\r\n$2\r\n%s\r\n" % _NO_TEXT))
    is_lossless = any(form in binary for form in lossless_forms(_NO_TEXT))
    keeps_bytes = sampler.owes(Trait.BINARY_STRINGS, is_observed=is_lossless)
    # A class that also holds ordinary values cannot stand for a rejection.
    classes = {type(error) for error in _values(reader, SAMPLES["-"].frame)}
    classes -= set(map(type, values))
    return Style(
        is_plain=is_plain,
        decodes="key" in command and not keeps_bytes,
        keeps_bytes=keeps_bytes,
        hides_null=reader.hides_null,
        error_class=next((kind for kind in classes if kind.__module__ != "builtins"), None),
        tags=frozenset(_texts(_values(reader, ONE_ELEMENT + b"$0\r\n\r\n"))),
    )


def _folding(reader: Reader) -> Callable[[bytes], bytes] | None:
    texts = _texts(_values(reader, GET_KEY.replace(b"GET", b"Get")))
    return next((fold for fold in (bytes.upper, bytes.lower) if fold(b"Get") in texts), None)


def _of_replies(reader: Reader, style: Style) -> Style:
    constants = set()
    for status in _STATUSES:
        for value in _values(reader, b"+%b\r\n" % status):
            is_marker = type(value).__module__ != "builtins" and not leaves(value)
            if is_marker or any(leaf is True for leaf in leaves(value)):
                constants.add(status)
    return dataclasses.replace(
        style,
        constants=frozenset(constants),
        raised=frozenset(form for form in ERRORS if not _values(reader, SAMPLES[form].frame)),
        keeps_attributes=not _texts(_values(reader, SAMPLES["|"].frame)).isdisjoint(WORDS),
        tags=style.tags | _texts(_values(reader, SAMPLES["$-1"].frame)),
    )


def _passes(stream: bytes, outcome: ParseOutcome | None, features: Features, style: Style) -> bool:
    if outcome is None:
        return False
    try:
        outcomes.require(stream, outcome, features, style)
    except Violation:
        return False
    return True


def _reads(reader: Reader, form: str, features: Features, style: Style) -> bool:
    """Return whether the parser reads the sample of a form correctly, and not by accident."""
    stream = SAMPLES[form].frame + SAMPLES[form].more
    if form not in style.raised:
        stream += PING
    style = dataclasses.replace(style, forms=frozenset((form, form.removesuffix("?"))))
    if not _passes(stream, _outcome(reader, stream), features, style):
        return False
    if form == INLINE or form in RESP2_FORMS - style.raised:
        return True
    # Some parsers return None or the line for any unknown type, or quote it in their error.
    unknown = _outcome(reader, stream.replace(form[0].encode(), b"?", 1))
    if form not in style.raised and not (unknown and unknown.frames):
        return True
    return not _passes(stream, unknown, features, style)


def _with_layouts(reader: Reader, style: Style) -> Style:
    """Return a style with the place of the elements in each aggregate, and the class of nulls."""
    layouts: dict[tuple[str, bool], Layout] = {}
    style = dataclasses.replace(style, layouts=layouts)

    def elements_in(array: bytes) -> Iterator[object]:
        for value in _values(reader, array):
            yield from elements(Node("*", 0), value, style) or ()

    aggregates = sorted(style.forms & AGGREGATES - {"|"})
    for form in aggregates:
        for value in _values(reader, SAMPLES[form].frame):
            if layout := _layout(value, ()):
                layouts[form, False] = layout
    for form in aggregates:
        for value in elements_in(ONE_ELEMENT + SAMPLES[form].frame):
            if layout := _layout(value, ()):
                layouts[form, True] = layout
    nulls = sorted(style.forms & NULLS)
    classes = {form: type(value) for form in nulls for value in elements_in(SAMPLES[form].frame)}
    return dataclasses.replace(style, null_classes=classes)


def _layout(value: object, path: tuple[int, ...]) -> Layout | None:
    """Return the place of the container that has one element for each word of a sample."""
    inside = parts(value)
    if isinstance(value, CONTAINERS):
        counts = [len(_texts(part).intersection(WORDS)) for part in inside]
        if counts == [1] * len(WORDS):
            has_pairs = None if isinstance(value, Mapping) else False
            return path, has_pairs
        if counts == [2, 2] and all(len(parts(pair)) == 2 for pair in inside):
            return path, True
    if len(path) < MOST_WRAPPERS:
        for index, part in enumerate(inside):
            if layout := _layout(part, (*path, index)):
                return layout
    return None


def _misreads_null(reader: Reader, features: Features, style: Style) -> bool:
    """Return whether a parser gives a wrong answer for the simplest streams with a null."""
    for null in (b"$-1\r\n", b"*-1\r\n"):
        for stream in (null, ONE_ELEMENT + null):
            outcome = _outcome(reader, stream)
            if outcome is not None and not _passes(stream, outcome, features, style):
                return True
    return False
