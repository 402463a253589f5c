"""Masks the secrets in the lines of an event log, for any type of event."""

from __future__ import annotations

import json

from fuzzfarm.targets.support.secrets import masking


def without_secrets(line: str) -> str:
    """Return a line of JSON with its strings masked. A damaged line is masked as plain text."""
    masker = masking.current()
    # `find` misses a secret that is cut off, either by an escaped ellipsis or at the end of a
    # fingerprint.
    if not masker or not (masker.find(line) or "\\u2026" in line or '"failures"' in line):
        return line
    try:
        record = json.loads(line)
        shown = masker.value(record) | {key: record[key] for key in ("event", "run")}
        if "failures" in record:
            shown["failures"] = [masker.text(name, cut=True) for name in record["failures"]]
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError):
        return masker.text(line)
    return line if shown == record else json.dumps(shown)
