"""The features that a run tries on the user's parser, and the valid inputs of the gate."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import itertools
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.kit.trials import Trial, Trials, limit_of
from fuzzfarm.targets.resp.checks import demands, rules, signatures
from fuzzfarm.targets.resp.checks.demands import MODEST, VALID
from fuzzfarm.targets.resp.checks.specification import RESP3_FORMS
from fuzzfarm.targets.resp.inputs import examples
from fuzzfarm.targets.resp.inputs.flaws import NO_COMMANDS, Flaw
from fuzzfarm.targets.resp.inputs.frames import encode
from fuzzfarm.targets.resp.inputs.samples import PING, SAMPLES, SIZED
from fuzzfarm.targets.resp.inputs.valid_frames import generate
from fuzzfarm.targets.resp.interface import Implementation, ParseOutcome

GENERATED_FRAMES: Final = 100
_PARSE: Final = ("parse",)
_WORD_COST: Final = 20
"""The cost of a trial that its own inputs decide, so that it takes few random ones."""
_SAMPLE_COST: Final = 10_000
"""The cost of a trial on which random inputs have no bearing."""
_RANGES: Final = {
    "max-depth": (MODEST.depth, 300),
    # A parser may allocate a list at once, so this range ends where that is still cheap.
    "max-elements": (MODEST.array, 1 << 21),
    "max-bulk-bytes": (MODEST.bulk, (1 << 29) + 1),
}
"""The range in which to look for each limit."""


def _features(subject: Implementation) -> Iterator[Trial]:
    if not subject.commands:
        frames = [SAMPLES[form].frame for form in sorted(RESP3_FORMS)]
        yield Trial("resp3", True, ("parse", "chunks", "roundtrip"), frames, cost=2)
    yield from _signatures(subject)
    for key, (least, most) in _RANGES.items():
        if limit := limit_of(functools.partial(_rejects, subject, key), least, most):
            frames = [SIZED[key](limit + step) for step in range(4)]
            yield Trial(key, limit, ("parse", "chunks"), frames, cost=4)
    yield from _rejections(subject)
    yield Trial("linear", True, _PARSE, cost=10)


def _outcome(subject: Implementation, stream: bytes) -> ParseOutcome | None:
    with contextlib.suppress(Exception):  # this is a crash, which the checks will find
        return subject.read([stream])
    return None


def _signatures(subject: Implementation) -> Iterator[Trial]:
    declared = {word.partition(signatures.AS)[0] for word in subject.features.returns}
    for sample in SAMPLES.values():
        frame = demands.frames(sample.frame, subject.features, subject.style)[0]
        if sample.name in declared or frame.demand not in VALID:
            continue
        outcome = _outcome(subject, sample.frame)
        # An empty value for a null is a bug, and its fix must not break the contract.
        if outcome is not None and outcome.frames and not _holds_empty(outcome.frames[0]):
            word = signatures.signature(frame.message, outcome.frames[0], subject.style)
            inputs = (sample.frame, sample.frame * 2, PING + sample.frame)
            yield Trial("returns", [word], _PARSE, inputs, cost=_SAMPLE_COST)


def _holds_empty(value: object) -> bool:
    return type(value) is list and any(
        type(part) in (list, bytes, str) and not part for part in value
    )


def _rejections(subject: Implementation) -> Iterator[Trial]:
    """Yield `strict`, and the words of `rejects` that it does not make unnecessary."""
    demanding = dataclasses.replace(subject.features, strict=False, rejects=tuple(Flaw))
    inputs: dict[Flaw, list[bytes]] = {}
    accepted: list[bytes] = []
    for stream in examples.malformed():
        frame = demands.frames(stream, demanding, subject.style)[0]
        # An input that crashes anyway would only leave its trial undecided.
        if frame.rule is not rules.REJECTS or (outcome := _outcome(subject, stream)) is None:
            continue
        flaw = Flaw(frame.needs[0].removeprefix("rejects:"))
        inputs.setdefault(flaw, []).append(stream)
        if outcome.frames and flaw not in NO_COMMANDS:
            accepted.append(stream)
    streams = list(itertools.chain(*inputs.values()))
    # Only `strict` covers these, and they are the usual reason why it fails a careful parser.
    for stream in (b"*-0\r\n", b"*1\r\n$-0\r\n\r\n", b"*-01\r\n", b"*1\r\n$-01\r\n"):
        if (outcome := _outcome(subject, stream)) and outcome.frames:
            accepted.append(stream)
    yield Trial("strict", True, _PARSE, [*accepted, *streams])
    for flaw, decisive in inputs.items():
        if flaw in NO_COMMANDS or not subject.features.strict:
            yield Trial("rejects", [flaw.value], _PARSE, decisive, cost=_WORD_COST)
    yield Trial("fails-fast", True, _PARSE, streams, cost=_WORD_COST)


def _rejects(subject: Implementation, limit: str, size: int) -> bool:
    return subject.read([SIZED[limit](size)]).error is not None


def _valid_inputs(subject: Implementation, inputs: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the valid frames of the types that the parser reads, and the headers of large ones."""
    streams = list(examples.valid())
    for key, (least, most) in _RANGES.items():
        streams += (SIZED[key](1 << bits) for bits in range(least.bit_length(), most.bit_length()))
    streams += (b"*%d\r\n" % count + b"$1\r\na\r\n" * count for count in (128, 512))
    null = b"_\r\n" if subject.resp3 else b"$-1\r\n"
    for data in itertools.islice(inputs, GENERATED_FRAMES):
        streams += (encode(valid, null) for valid in generate(data, resp3=subject.resp3)[:1])
    for stream in streams:
        first = demands.frames(stream, subject.features, subject.style)[0]
        if first.demand in VALID or first.rule is rules.WAITS:
            yield stream


def _send(subject: Implementation, stream: bytes) -> None:
    subject.read([stream])


TRIALS: Final = Trials(_features, _valid_inputs, _send)
