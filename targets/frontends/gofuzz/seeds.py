"""Collects the seeds of a Fuzz function: its own, and the samples of its format."""

from __future__ import annotations

from collections.abc import Iterator

from fuzzfarm.targets.frontends.gofuzz import edited_files, source, values
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.kinds import Subject


def collect(subject: Subject) -> Iterator[bytes]:
    """Yield the seeds. The samples become corpus files, because a replay accepts no raw bytes."""
    if samples := [*companions.format_samples(subject)]:
        settings = GoSettings.of_subject(subject)
        types = edited_files.types_in(source.parameters_of(settings.folder, settings.function))
        # If the source does not show the type, Go ignores the files with the wrong one.
        for kind in types or ("[]byte", "string"):
            yield from (values.write([values.Value(kind, data)]) for data in samples)
    yield from companions.own_seeds(subject)
