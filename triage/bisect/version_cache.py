"""Caches the verdict on each version in the crash's folder, so that a bisection can be resumed."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import sys
import time
from typing import Any

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.store import place
from fuzzfarm.harness.revisions.attempts import VersionAttempt, VersionVerdict
from fuzzfarm.harness.support.home import Home, write_atomic

FORMAT = 1
SKIP_HOLDS_S = 3600.0
"""Seconds after which a skipped version is tried again, because the index may have been down."""


@dataclasses.dataclass(slots=True)
class VersionCache:
    """The cached verdicts for one input, selection and Python, by search space and version."""

    path: pathlib.Path
    key: dict[str, Any]
    over: str
    """The search space: `package NAME` or `git NAME`."""

    def read(self) -> dict[str, VersionAttempt]:
        """Return the verdicts by version. A damaged file, or one for another input, is ignored."""
        now_s = time.time()
        known = {}
        for version, record in self._records().get(self.over, {}).items():
            try:
                found = VersionAttempt(VersionVerdict(record["verdict"]), str(record["note"]))
                age_s = now_s - float(record["time_s"])
            except (KeyError, TypeError, ValueError):
                continue
            if found.verdict is not VersionVerdict.SKIP or age_s < SKIP_HOLDS_S:
                known[version] = found
        return known

    def write(self, version: str, seen: VersionAttempt) -> None:
        """Store the verdict on one version."""
        records = self._records()
        record = {"verdict": seen.verdict.value, "note": seen.note, "time_s": time.time()}
        records.setdefault(self.over, {})[version] = record
        text = json.dumps({"format": FORMAT, **self.key, "tried": records}, indent=1)
        write_atomic(self.path, text.encode("utf-8", "backslashreplace"), durable=False)

    def _records(self) -> dict[str, dict[str, Any]]:
        try:
            stored = json.loads(self.path.read_bytes())
            if stored["format"] != FORMAT or any(stored[key] != self.key[key] for key in self.key):
                return {}
            tried = stored["tried"]
        except (OSError, ValueError, KeyError, TypeError, RecursionError):
            return {}
        if not isinstance(tried, dict):
            return {}
        return {over: seen for over, seen in tried.items() if isinstance(seen, dict)}


def open_cache(home: Home, crash: Crash, over: str) -> VersionCache:
    """Return the verdict cache for the crash's current input."""
    key = {
        "sha256": crash.example.sha256,
        "selection": crash.example.selection.partition("==")[0],
        "requirements": list(crash.example.requirements),
        "fingerprint": crash.fingerprint,
        "python": sys.version,
    }
    return VersionCache(place(home, crash.id) / "bisect.json", key, over)
