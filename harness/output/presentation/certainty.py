"""Decides how sure a finding is, and words the reason."""

from __future__ import annotations

from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.finding import Certainty
from fuzzfarm.targets.toolkit import front_ends, injection

_EVENTS: Final = {
    "exception": "the check failed with an exception",
    "death": "the process crashed or exited",
    "hang": "one input exceeded the time limit",
    "memory": "one input exceeded the memory limit",
    "leak": "resource use grows with the number of executions",
    "oracle": "a checked property does not hold",
}


def verdict(crash: Crash) -> tuple[Certainty, str]:
    """Return what a crash means for its package. Only an exception or a crash proves a bug."""
    package = crash.package if crash.versions else ""
    if crash.doubt:
        return Certainty.POSSIBLE, f"only a possible bug, because {crash.doubt}"
    if crash.kind == "oracle":
        if sentence := injection.attribution(crash.title, package or "the code under test"):
            return Certainty.LIKELY, sentence
        if crash.example.failure.evidence:
            return Certainty.FAILED, f"{crash.package} broke a promise that its settings list"
    if crash.grounds.evidence:
        return Certainty.LIKELY, f"a likely bug, because {crash.grounds.evidence}"
    event = _EVENTS.get(crash.kind, "the check failed")
    if not package:
        return Certainty.FAILED, event
    is_measured = crash.example.failure.about.startswith("not linear")
    if crash.kind == "oracle" and not is_measured:
        sentence = f"a disagreement between {package} and the check's oracle; either may be wrong"
        return Certainty.DISPUTED, sentence
    # Where fuzzfarm has chosen the arguments, they may be ones that the package need not accept.
    if crash.kind in ("exception", "death") and not front_ends.named(crash.target).generates_calls:
        return Certainty.FAILED, f"a bug in {package}: {event}"
    return Certainty.FAILED, f"found in {package}: {event}"
