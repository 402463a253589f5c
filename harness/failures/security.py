"""Recognizes failures that may be security bugs: memory errors, injections and path escapes."""

from __future__ import annotations

import re

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.native import go, report, sanitizers
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.injection import detector_of

HARMLESS_SIGNALS = frozenset(
    {
        "SIGKILL",
        "SIGTERM",
        "SIGINT",
        "SIGHUP",
        "SIGQUIT",
        "SIGPIPE",
        "SIGXCPU",
        "SIGXFSZ",
        "SIGALRM",
        "SIGVTALRM",
        "SIGPROF",
        "SIGUSR1",
        "SIGUSR2",
    }
)
"""Signals that come from outside the process, such as from a limit or the out-of-memory killer.

Any other signal may be caused by memory corruption.
"""
DEADLY_EXITS = frozenset(f"exit {128 + number}" for number in (4, 5, 6, 7, 8, 11, 31))
"""The exit codes with which a shell or a container reports a signal that suggests corruption."""
_PLACES = r"(?:paths?|root|folder|director(?:y|ies)|sandbox|jail|tenants?)"
_WORDS = re.compile(
    rf"\b(?:{_PLACES} escap\w+|"
    rf"(?:escap\w+|outside) (?:from |of |out of )?(?:the |its |a )?{_PLACES}|"
    r"travers\w+|inject\w*|smuggl\w*|tenants?|containment|"
    r"unauthori[sz]ed|privileges?|out[- ]of[- ]bounds|use[- ]after[- ]free|disclos\w+)\b",
    re.IGNORECASE,
)
"""Words in a violation's key that suggest a security boundary.

A check can also declare itself with `Fuzz.sensitive`.
"""
_SANITIZER = re.compile(r"\b(?:Address|Memory|Thread|Leak|HWAddress|UndefinedBehavior)Sanitizer\b")
_UNSAFE = re.compile(
    r"fault$|unexpected signal|checkptr|found (?:bad )?pointer|invalid pointer|unsafe precondition"
)
"""The messages with which Go and Rust report a misuse of unsafe code."""
_HARMLESS_REPORTS = re.compile(
    r".* (?:FPE|(?:un)?signed-integer-overflow|division-by-zero|invalid-shift|float-cast-overflow"
    r"|implicit-conversion|null-pointer-use|misaligned-pointer-use|invalid-value)"
)
"""The types of the sanitizer reports that show no access to memory outside an object."""


def security_reason(failure: Failure, target: str) -> str:
    """Return why a failure of this target may be a security bug, or "" if nothing suggests it."""
    kind = failure.type
    by_signal = kind.startswith("SIG") and kind not in HARMLESS_SIGNALS
    if failure.tool and (why := _native_reason(failure)):
        return why
    if failure.kind == "death" and (by_signal or kind in DEADLY_EXITS):
        return f"native code crashed with {kind}, which may be a memory error"
    # Only for compiled targets and servers can a sanitizer's report be known to be harmless.
    is_classified = failure.tool and (front_ends.named(target).is_compiled or failure.server)
    if not is_classified and _SANITIZER.search(failure.text):
        return "a sanitizer reported it"
    if failure.kind == "oracle" and (detector := detector_of(failure.about)):
        return f"the injection detector `{detector}` reported it"
    if failure.kind == "oracle" and (found := _WORDS.search(failure.about)):
        return f"the violation concerns a security boundary ({found[0]})"
    return ""


def _native_reason(failure: Failure) -> str:
    """Return why a native report may be a memory error, or an empty string if it is none."""
    if failure.type == report.DATA_RACE or failure.about == go.MAP_RACE:
        return "it is a data race, which may corrupt memory"
    is_fault = failure.type == sanitizers.DEADLY_SIGNAL or _UNSAFE.match(failure.message)
    if is_fault and failure.kind == "death":
        return "native code crashed in a way that may be a memory error"
    is_null = failure.message.endswith(sanitizers.NULL_PAGE)
    if _SANITIZER.match(failure.type) and not (
        is_null or _HARMLESS_REPORTS.fullmatch(failure.type)
    ):
        return "a sanitizer reported a memory error"
    return ""
