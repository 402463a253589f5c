"""Stores the spectrum of a crash in a file of its folder, which older versions ignore."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import math
import time
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.lifecycle import is_local
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.harness.workers.protocol.spectra import Spectrum, spectrum_of
from fuzzfarm.targets.support.secrets.masking import mask

FILE: Final = "spectrum.json"
FORMAT: Final = 1
MAX_BYTES: Final = 1 << 20


@dataclasses.dataclass(frozen=True, slots=True)
class StoredSpectrum:
    """A spectrum, the code on which it was measured, and the Unix time of that."""

    spectrum: Spectrum
    version: str | None
    source: str
    """The digest of the code, as in `Trial.source`."""
    time_s: float = dataclasses.field(default_factory=time.time)


def save(home: Home, crash: Crash, trace: StoredSpectrum) -> None:
    """Store the trace of a crash, unless the crash has been removed or renamed meanwhile."""
    if crash.example.has_secret:
        return
    jumps = [
        jump._replace(file=mask(jump.file), code=mask(jump.code)) for jump in trace.spectrum.jumps
    ]
    record = {
        "format": FORMAT,
        "version": trace.version,
        "source": trace.source,
        "time_s": trace.time_s,
        **trace.spectrum._replace(jumps=jumps)._asdict(),
    }
    with contextlib.suppress(FileNotFoundError):
        write_atomic(home.crash(crash.id) / FILE, json.dumps(record).encode(), durable=False)


def load(home: Home, crash: Crash) -> StoredSpectrum | None:
    """Return the trace of a crash, or None if it has none, or a damaged or outdated one.

    A trace of local code is outdated once the crash has been replayed on changed code.
    """
    if crash.example.has_secret:  # the secret may have been declared after the tracing
        return None
    try:
        with (home.crash(crash.id) / FILE).open("rb") as file:
            trace = _parsed(file.read(MAX_BYTES))
    except OSError:
        return None
    if trace is None:
        return None
    later = (trial for trial in crash.trials.values() if trial.time_s > trace.time_s)
    return None if any(is_local(it.source) and it.source != trace.source for it in later) else trace


def absorb(home: Home, crash: Crash, data: bytes) -> None:
    """Store the trace file of another state directory, if it is valid and newer than this one's."""
    theirs, ours = _parsed(data), load(home, crash)
    if theirs is not None and (ours is None or ours.time_s < theirs.time_s):
        save(home, crash, theirs)


def _parsed(data: bytes) -> StoredSpectrum | None:
    try:
        record = json.loads(data)
        version = None if record["version"] is None else str(record["version"])
        trace = StoredSpectrum(
            spectrum_of(record), version, str(record["source"]), float(record["time_s"])
        )
    except (KeyError, TypeError, ValueError, OverflowError, RecursionError):
        return None
    return trace if record.get("format") == FORMAT and math.isfinite(trace.time_s) else None
