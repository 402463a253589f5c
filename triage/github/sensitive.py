"""Decides which crashes may be security bugs and therefore must not be filed in public.

Examples are path escapes, injections, reads across tenants and memory errors in native code.
"""

from __future__ import annotations

import pathlib
import re

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.native import go, report, sanitizers
from fuzzfarm.harness.home import Home, write_atomic
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.injection import detector_of

HARMLESS_SIGNALS = frozenset(
    {
        *("SIGKILL", "SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT", "SIGPIPE", "SIGXCPU", "SIGXFSZ"),
        *("SIGALRM", "SIGVTALRM", "SIGPROF", "SIGUSR1", "SIGUSR2"),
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
NATIVE_TARGETS = ("libfuzzer", "gofuzz")
"""The targets whose harmless sanitizer reports are public, like those of servers.

Elsewhere, all of them are private.
"""
_UNSAFE = re.compile(
    r"fault$|unexpected signal|checkptr|found (?:bad )?pointer|invalid pointer|unsafe precondition"
)
"""The messages with which Go and Rust report a misuse of unsafe code."""
_HARMLESS_REPORTS = re.compile(
    r".* (?:FPE|(?:un)?signed-integer-overflow|division-by-zero|invalid-shift|float-cast-overflow"
    r"|implicit-conversion|null-pointer-use|misaligned-pointer-use|invalid-value)"
)
"""The types of the sanitizer reports that show no access to memory outside an object."""


def reason(crash: Crash, registry: Registry, *, trust_unknown: bool = False) -> str:
    """Return the reason why the crash must not be published, or an empty string if it may be.

    A crash of an unknown target or check is kept private, because the check may be sensitive.
    `trust_unknown` lifts that rule, for a crash that has been classified before.
    """
    if crash.example.has_secret:
        return "its input contains a secret"
    failure = crash.example.failure
    kind = failure.type
    by_signal = kind.startswith("SIG") and kind not in HARMLESS_SIGNALS
    if failure.tool and (why := _native_reason(failure)):
        return why
    if failure.kind == "death" and (by_signal or kind in DEADLY_EXITS):
        return f"native code crashed with {kind}, which may be a memory error"
    is_classified = failure.tool and (crash.target in NATIVE_TARGETS or failure.server)
    if not is_classified and _SANITIZER.search(failure.text):
        return "a sanitizer reported it"
    if failure.kind == "oracle" and (detector := detector_of(failure.about)):
        return f"the injection detector `{detector}` reported it"
    if failure.kind == "oracle" and (found := _WORDS.search(failure.about)):
        return f"the violation concerns a security boundary ({found[0]})"
    target = registry.found.get(crash.target)
    if crash.is_report:
        return "it was imported from a log, which may contain private data"
    if target is None:
        unknown = f"target {crash.target!r} was not found, so the crash may be sensitive"
        return "" if trust_unknown else unknown
    for check in crash.checks:
        known = target.target.checks.get(check)
        if known is None and not trust_unknown:
            return f"check {crash.target}:{check} was not found, so the crash may be sensitive"
        if getattr(known, "sensitive", False):
            return f"check {crash.target}:{check} is declared sensitive"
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


def path(home: Home, crash: Crash) -> pathlib.Path:
    """Return the path of the crash's private report."""
    return home.root / "private" / f"{crash.id}.md"


def write(home: Home, crash: Crash, text: str) -> bool:
    """Write the report so that only this user can read it; return False if it is unchanged."""
    file, data = path(home, crash), text.encode("utf-8", "backslashreplace")
    try:
        file.parent.mkdir(mode=0o700, exist_ok=True)
        file.parent.chmod(0o700)
        if file.exists() and file.read_bytes() == data:
            return False
        write_atomic(file, data)  # the folder's mode protects the file until the chmod
        file.chmod(0o600)
    except OSError as error:
        raise FarmError(f"{file} cannot be written: {error.strerror or error}") from error
    return True
