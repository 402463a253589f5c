"""Collects the seeds of a Fuzz function: its own, and the samples of its format."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.frontends.gofuzz import edited_files, source, values
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.kinds import Subject

_TEXTS: Final = ("[]byte", "string")


def collect(subject: Subject) -> Iterator[bytes]:
    """Yield the seeds. The samples become corpus files, because a replay accepts no raw bytes."""
    yield from corpus_files(subject, [*companions.format_samples(subject)])
    yield from companions.own_seeds(subject)


def corpus_files(subject: Subject, texts: Sequence[bytes]) -> Iterator[bytes]:
    """Yield corpus files in which each text is once in the place of each string argument."""
    yield from (data for data in texts if data.startswith(values.HEADER))
    texts = [data for data in texts if not data.startswith(values.HEADER)]
    settings = GoSettings.of_subject(subject)
    types = edited_files.types_in(source.parameters_of(settings.folder, settings.function))
    if types and not any(kind in _TEXTS for kind in types):
        return
    # If the source does not show the types, Go ignores the files with the wrong one.
    signatures = [types] if types else [[kind] for kind in _TEXTS]
    for number in range(len(texts)):
        for signature in signatures:
            arguments = enumerate(signature, number)
            yield values.write([_value(kind, texts[at % len(texts)]) for at, kind in arguments])


def _value(kind: str, text: bytes) -> values.Value:
    if kind in _TEXTS:
        return values.Value(kind, text)
    return values.Value(kind, "false" if kind == "bool" else "0")
