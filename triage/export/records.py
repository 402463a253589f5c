"""Exports crashes as lossless JSON, which `triage import` reads back."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterable
from typing import Any, Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.crash_json import to_json
from fuzzfarm.targets.support.escaping import for_json
from fuzzfarm.targets.support.secrets.publishing import published

FORMAT: Final = 1
"""The format version of the enclosing object. Each crash record has its own version."""


def document(crashes: Iterable[Crash]) -> str:
    """Return `{"format": 1, "crashes": […]}`, with one line of ASCII for each crash."""
    lines = [for_json(json.dumps(record(crash))) for crash in crashes]
    return f'{{"format": {FORMAT}, "crashes": [\n' + ",\n".join(lines) + "\n]}\n"


def record(crash: Crash) -> dict[str, Any]:
    """Return all data of one crash, including its trace and its input in base64."""
    return {
        **to_json(crash),
        "input": base64.b64encode(crash.example.file).decode("ascii"),
        "trace": published(crash.example.failure.text),
    }
