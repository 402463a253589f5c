"""The features that a run tries on the user's code, and the valid inputs of the gate."""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.trials import (
    ONLY_INPUTS,
    Trial,
    Trials,
    limit_of,
)
from fuzzfarm.targets.mysql.checks import labels
from fuzzfarm.targets.mysql.checks.reading import MODEST_BYTES
from fuzzfarm.targets.mysql.inputs import catalog, examples, framing, kinds
from fuzzfarm.targets.mysql.inputs.dialog import MAX_PAYLOAD
from fuzzfarm.targets.mysql.inputs.framing import QUERY, Numbering, Packet
from fuzzfarm.targets.mysql.inputs.kinds import Form, Kind
from fuzzfarm.targets.mysql.inputs.spelling import PLAIN
from fuzzfarm.targets.mysql.interface import Flaw, Parts

_CHECKS: Final = ("packets",)
_FEWEST_INPUTS: Final = 3
_MOST_VALID: Final = 400
_HOLES: Final = {
    ";": "SELECT 1; DELETE FROM t",
    "OUTFILE": "SELECT a FROM t INTO OUTFILE 'rows'",
    "DUMPFILE": "SELECT a FROM t INTO DUMPFILE 'rows'",
    "/*!": "SELECT a FROM t /*! INTO OUTFILE 'rows' */",
}
"""The queries that write, by the text that a guard looks for to stop them."""


def _trial(key: str, value: object, inputs: Sequence[bytes]) -> Trial:
    return Trial(key, value, _CHECKS, inputs, cost=ONLY_INPUTS)


def _of_word(key: str, word: str, texts: Iterable[str]) -> Trial:
    inputs = list(map(examples.query, texts))
    # Some words cover only one or two statements, which then decide the trial.
    return _trial(key, [str(word)], inputs + inputs[:1] * (_FEWEST_INPUTS - len(inputs)))


def _features(parts: Parts) -> Iterator[Trial]:
    if parts.label is not None:
        yield from _of_kinds(parts)
        yield from _of_forms(parts)
        yield from _of_verbs(parts)
        # These come last, because their rules would take the cases of the words that they imply.
        yield from _coarse()
    elif parts.statement_id is not None:
        yield _trial("rejects", [Flaw.OTHER_COMMAND.value], examples.FLAWED[Flaw.OTHER_COMMAND])
    elif parts.read_packets is not None:
        yield from _of_reader(parts)


def _label(parts: Parts, text: str) -> object:
    assert parts.label is not None
    with contextlib.suppress(Exception):  # the checks report a crash, and other trials go on
        return parts.label(text)
    return None


def _is_read(parts: Parts, text: str) -> bool:
    return _label(parts, text) == parts.read_label


def _of_kinds(parts: Parts) -> Iterator[Trial]:
    """Yield a trial for each kind, in the direction that its first statement shows.

    A hidden write is always tried as a non-read, so that a run shows it if it counts as a read.
    """
    features = parts.features
    for kind in kinds.OPEN:
        if kind in (*features.reads, *features.non_reads) or labels.coarse_rule(kind, features):
            continue
        if kind in kinds.HIDDEN_WRITES or not _is_read(parts, PLAIN[kind][0]):
            yield _of_word("non-reads", kind, PLAIN[kind])
        elif kind in kinds.HARMLESS and not _shows_hole(parts, PLAIN[kind]):
            yield _of_word("reads", kind, PLAIN[kind])


def _shows_hole(parts: Parts, texts: Sequence[str]) -> bool:
    """Return whether texts contain the mark of a write that the classifier takes for a read.

    The usual fix rejects that mark anywhere, so allowing it must not become a promise.
    """
    return any(
        any(mark in text.upper() for text in texts) and _is_read(parts, write)
        for mark, write in _HOLES.items()
    )


def _coarse() -> Iterator[Trial]:
    for key, simplest, covered in (
        ("locks", "SELECT a FROM t FOR UPDATE", kinds.LOCKING),
        ("multi-statements", "SELECT 1; DELETE FROM t", (Kind.SECOND_WRITE,)),
    ):
        texts = [simplest, *(text for kind in covered for text in PLAIN[kind])]
        for form in (*kinds.LAYOUT, Form.SEMICOLON):
            texts += examples.in_form(form, covered)
        texts += (start + texts[0] for start in ("/* it's */ ", "-- it's\n", "# it's\n"))
        yield _trial(key, True, list(map(examples.query, texts)))


def _of_forms(parts: Parts) -> Iterator[Trial]:
    reads = [kind for kind in kinds.QUERIES if _is_read(parts, PLAIN[kind][0])]
    others = [kind for kind in kinds.LIKE_QUERIES if not _is_read(parts, PLAIN[kind][0])]
    for form in Form:
        selects = list(examples.in_form(form, [Kind.SELECT]))
        if form in kinds.SUSPICIOUS and not any(_is_read(parts, text) for text in selects):
            if form not in parts.features.ignores:
                yield _of_word("distrusts", form, selects)
        elif form not in parts.features.distrusts and not _shows_hole(parts, selects):
            # Every classifier must ignore the layout of a plain SELECT.
            covered = [kind for kind in reads if kind != Kind.SELECT or form not in kinds.LAYOUT]
            if texts := list(examples.in_form(form, covered)):
                yield _of_form("ignores", form, texts)
        if texts := list(examples.in_form(form, others)):
            yield _of_form("sees-through", form, texts)


def _of_form(key: str, form: Form, texts: list[str]) -> Trial:
    """Return a form's trial. It repeats the first text, as the others may need further forms."""
    return _of_word(key, form, [*texts, *texts[:1] * (_FEWEST_INPUTS - 1)])


def _of_verbs(parts: Parts) -> Iterator[Trial]:
    unknown = _label(parts, labels.UNKNOWN)
    if unknown == parts.read_label:
        return  # the rules for non-reads then demand the same
    for verb, text in catalog.OF_VERB.items():
        if _label(parts, text) not in (unknown, parts.read_label, None):
            yield _of_word("distinguishes", verb, [text])


def _of_reader(parts: Parts) -> Iterator[Trial]:
    def rejects(size: int) -> bool:
        assert parts.read_packets is not None
        packet = Packet(parts.numberings[0].after(None), bytes([QUERY]) + bytes(size - 1))
        return parts.read_packets([bytes(packet)]).rejection is not None

    yield _trial("empty-packets", True, examples.EMPTY)
    yield _trial("bounded-memory", True, examples.CLAIMS)
    flaws = [Flaw.FIRST_NUMBER, Flaw.HIGH_NUMBER]
    if parts.numberings != (Numbering.COMMANDS,):  # no number is below 0
        flaws.append(Flaw.LOW_NUMBER)
    if limit := limit_of(rejects, MODEST_BYTES, MAX_PAYLOAD - 1):
        yield _trial("max-payload-bytes", limit, [*examples.AROUND_LIMIT, examples.SPLIT[0]])
    else:
        yield _trial("joins", True, examples.SPLIT)
        flaws.append(Flaw.CONTINUATION_NUMBER)
    for flaw in flaws:
        yield _trial("rejects", [flaw.value], examples.FLAWED[flaw])


def _valid_inputs(parts: Parts, _inputs: Iterable[bytes]) -> Iterator[bytes]:
    if parts.label is not None:
        invalid = (*PLAIN[Kind.EMPTY], *PLAIN[Kind.UNKNOWN])
        texts = (text for text in examples.statements() if text not in invalid)
        yield from map(examples.query, itertools.islice(texts, _MOST_VALID))
    elif parts.statement_id is not None:
        yield from examples.valid_ids()
    elif parts.read_packets is not None:
        limit = parts.features.max_payload_bytes or MAX_PAYLOAD
        streams = examples.valid_streams(framing.WHOLE)
        for data in (*streams, *examples.EMPTY, examples.large(MAX_PAYLOAD - 1)):
            packets, _ = framing.split(framing.wire(data))
            if all(len(packet.payload) <= limit for packet in packets):
                yield data


def _send(parts: Parts, data: bytes) -> None:
    stream = framing.wire(data, parts.numberings[0])
    if parts.read_packets is not None:
        parts.read_packets([stream])
        return
    for packet in framing.split(stream)[0]:
        if parts.statement_id is not None:
            parts.statement_id(packet.payload)
        elif parts.label is not None:
            parts.label(packet.payload[1:].decode())


TRIALS: Final = Trials(_features, _valid_inputs, _send)
