"""The bugs that can be injected into the reference loader."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import faults_of

FAULTS: Final = faults_of(
    load={
        "text-format": "the text format is accepted",
        "trailing-bytes": "extra bytes at the end of a section are accepted",
        "leb-overlong": "an overlong LEB128 number is accepted",
        "section-order": "sections in any order are accepted",
    }
)
