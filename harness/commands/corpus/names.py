"""Names a corpus and its subjects as users do, instead of by the files in the state directory."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.output.job_names import shortened
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.toolkit import front_ends

_INDEX: Final = re.compile(r"([a-z]+)-+(.*)-[0-9a-f]{12}")
"""The file name of the index of a subject with an argument."""


def of_corpus(target: str, corpus: str, known: Iterable[Selected]) -> str:
    """Return the name of a corpus: that of the code which uses it, if that is `known`."""
    if not front_ends.named(target).is_internal:
        return f"{target}:{corpus}"
    for item in known:
        if (item.found.name, item.corpus) == (target, corpus):
            return shortened([item.name])[item.name]
    return corpus.partition("-")[2] or corpus


def of_subject(target: str, subject: str) -> str:
    """Return the name for a subject, or for the file name of its index."""
    index, found = _INDEX.fullmatch(subject), discover(names=[target]).found.get(target)
    kind = found.target.subjects.get(index[1]) if index and found else None
    if index and kind and kind.argument:
        return index[2]
    return short_form(f"{target}@{subject}").removeprefix(f"{target}@")
