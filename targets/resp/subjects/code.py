"""Adapts any parser to the checks: the user's, as in `resp@MODULE:NAME`, or a built-in one."""

from __future__ import annotations

import dataclasses
import difflib
import tracemalloc
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.kit import acceptance, readers
from fuzzfarm.targets.kit.sampling import Sampler, adapter
from fuzzfarm.targets.resp.checks import demands, rules, signatures
from fuzzfarm.targets.resp.checks.representation import as_bytes, leaves
from fuzzfarm.targets.resp.checks.specification import ERRORS
from fuzzfarm.targets.resp.checks.splitting import complete_frames
from fuzzfarm.targets.resp.inputs.samples import PING, SAMPLES
from fuzzfarm.targets.resp.interface import (
    COMMANDS,
    REPLIES,
    Features,
    Implementation,
    ParseOutcome,
    Style,
    Trait,
)
from fuzzfarm.targets.resp.subjects import styles
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.oracles import Violation

_WORDS: Final = ({b"GET", b"KEY"}, {b"PING"})
"""The words of the two commands in the sample."""


@adapter("resp")
def adapt(sampler: Sampler) -> Implementation:
    """Return a parser as a subject."""
    code = sampler.code
    reader = sampler.choose(readers.fitting(sampler, SAMPLE), code.missing_method())
    reader = readers.under_contract(sampler, reader, SAMPLE)
    features = code.features(Features)
    _require_known_types(features.returns)
    if not features.reads:
        owes_replies = sampler.owes(Trait.REPLIES, is_observed=styles.reads_replies(reader))
        features = dataclasses.replace(features, reads=REPLIES if owes_replies else COMMANDS)
    style = styles.learn(sampler, reader, features)

    def read(chunks: Iterable[bytes]) -> ParseOutcome:
        chunks = tuple(chunks)
        try:
            outcome = styles.outcome_of(reader, chunks)
        except Violation as violation:
            rules.BYTES_USED.broken(violation)
            raise
        if len(chunks) == 1 and _is_tolerated_rejection(chunks[0], outcome, features, style):
            code.note_rejection(chunks[0], outcome.error or acceptance.NO_RESULT)
        return outcome

    return Implementation(str(code.name), read, features, style, reader, code.modules)


def _require_known_types(returns: Sequence[str]) -> None:
    names = [sample.name for sample in SAMPLES.values()]
    for word in returns:
        if word.partition(signatures.AS)[0] not in names:
            raise FarmError(
                f'returns has the unknown value {word!r}: write "TYPE as CLASS", '
                f"with one of the types {', '.join(names)}"
            )


def _is_tolerated_rejection(
    stream: bytes, outcome: ParseOutcome, features: Features, style: Style
) -> bool:
    """Return whether a frame was rejected, and only an earlier version can show that as wrong."""
    # The memory of this function must not count as the parser's.
    if not stream or outcome.frames or tracemalloc.is_tracing():
        return False
    frame = demands.frames(stream, features, style)[0]
    if any(node.form in ERRORS for node in frame.message.nodes):
        return False  # a client may begin to raise an error reply instead of returning it
    if frame.demand is demands.Demand.NOT_RETURN:
        return outcome.error is not None
    return frame.demand is demands.Demand.RETURN_OR_REJECT


def _fits(values: Sequence[object]) -> bool:
    """Return whether these are the two commands. A wrong value is for the checks to report."""
    if len(values) != len(_WORDS):
        return False
    first, second = ({as_bytes(leaf).upper() for leaf in leaves(value)} for value in values)
    # A function that only cuts the stream into frames leaves their headers in the text.
    if any(b"$" in text for text in first) and first.isdisjoint(_WORDS[0]):
        return False
    # Texts that are in both values are the parser's own tags, or show that it mixes the commands.
    return _is_of(first - second, *_WORDS) and _is_of(second - first, *reversed(_WORDS))


def _is_of(texts: set[bytes], words: set[bytes], other_words: set[bytes]) -> bool:
    """Return whether some texts have most of a word of one command, and less of the other's."""
    return _share(texts, words) > max(0.5, _share(texts, other_words))


def _share(texts: set[bytes], words: set[bytes]) -> float:
    """Return the largest fraction of one of the words that one of the texts contains."""
    shares = (
        difflib.SequenceMatcher(None, word, text).find_longest_match().size / len(word)
        for word in words
        for text in texts
    )
    return max(shares, default=0)


def _split(data: bytes) -> list[bytes]:
    frames = complete_frames(data, resp3=True)
    rest = data[sum(map(len, frames)) :]
    return [*frames, rest] if rest else frames


SAMPLE: Final = readers.Sample(styles.GET_KEY, PING, _fits, _split, b"*x\r\n")
