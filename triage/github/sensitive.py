"""Decides which crashes may be security bugs and therefore must not be filed in public.

Examples are path escapes, injections, reads across tenants and memory errors in native code.
"""

from __future__ import annotations

import pathlib

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.security import security_reason
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.publishing import published


def reason(crash: Crash, registry: Registry, *, trust_unknown: bool = False) -> str:
    """Return the reason why the crash must not be published, or an empty string if it may be.

    A crash of an unknown target or check is kept private, because the check may be sensitive.
    `trust_unknown` lifts that rule, for a crash that has been classified before.
    """
    if crash.example.has_secret:
        return "its input contains a secret"
    if why := security_reason(crash.example.failure, crash.target):
        return why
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


def path(home: Home, crash: Crash) -> pathlib.Path:
    """Return the path of the crash's private report."""
    return home.root / "private" / f"{crash.id}.md"


def write(home: Home, crash: Crash, text: str) -> bool:
    """Write the report so that only this user can read it; return False if it is unchanged."""
    file, data = path(home, crash), published(text).encode("utf-8", "backslashreplace")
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
