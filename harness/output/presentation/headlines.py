"""Shortens a finding to one line of a list, without losing a word of its symptom."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.harness.events.finding import Finding
from fuzzfarm.harness.output import fitting

_QUALIFIED_NAME: Final = re.compile(r"(?<= in )(?:\w+\.)+(\w+\.[\w<>]+)")


def fitted(finding: Finding, width: int | None) -> str:
    """Return the code and the symptom of a finding, and as much of the rest as fits.

    The name of the code is shortened before anything is cut. If even the symptom is too long, so
    is the result.
    """
    if not finding.headline:
        return _of_title(finding, width)
    headline = finding.headline.removesuffix(finding.condition)
    if width is None or len(finding.headline) <= width:
        return finding.headline
    name, colon, symptom = headline.partition(": ")
    package, _, _ = finding.package.partition(" ")
    name = package or name.rpartition(".")[2]
    return fitting.cut_after(name + colon + symptom, finding.condition, width)


def _of_title(finding: Finding, width: int | None) -> str:
    title = finding.title
    if width is None or len(title) <= width:
        return title
    title = _QUALIFIED_NAME.sub(r"\1", title, count=1)
    symptom, colon, details = title.partition(": ")
    if finding.kind == "oracle" and " " not in symptom:  # that is only the name of the check
        sentence, colon, details = details.partition(": ")
        symptom += f": {sentence}"
    return fitting.cut_after(symptom, colon + details, width)
