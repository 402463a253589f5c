"""Parses a selection of the form `target[:check][@subject[==version]]`.

The subject is a name, a glob, or a package name, which selects all subjects from that package.
`+FAULT` after the subject injects a bug, and `name://ARGUMENT` passes an argument to its adapter.
`MODULE:NAME` is short for `code://MODULE:NAME`, the user's own function or class.
"""

from __future__ import annotations

import dataclasses
import ipaddress
import pathlib
import re
import urllib.parse
from collections.abc import Iterable

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.kinds import CODE, Spelled, spelled

FORM = "write target[:check][@subject[==version]], e.g. resp, 'resp:*', resp:parse@redis-py==5.0.0"
_PART = re.compile(r"[A-Za-z0-9_.*?\[\]!-]+")
_PINNED_CODE = re.compile(r"((?:file|name|code)://.+)==([\w.!+-]+)")
"""A harness or a function with a version. Other arguments may contain `==` for other reasons."""
_CODE = re.compile(r"[^:@?]+:[^\W\d][\w.]*(?:\?.*|==.*)?")
_GLOB = re.compile(r"[*?\[]")


@dataclasses.dataclass(frozen=True, slots=True)
class Pattern:
    """A parsed selection. `check` and `subject` are None if they were omitted."""

    text: str
    target: str
    check: str | None = None
    subject: str | None = None
    version: str | None = None
    fault: str = ""
    argument: str = ""
    suites: bool = False
    """Whether the selection also matches `Suite` checks whose names are not written out."""


def parse(text: str) -> Pattern:
    """Parse one selection. Raise FarmError if it is malformed."""
    left, at, right = text.partition("@")
    target, colon, check = left.partition(":")
    if not text.strip():
        raise FarmError(f"the selection is empty: {FORM}")
    if not target:
        raise _malformed(text, "it names no target")
    if (colon and not check) or (at and not right):
        raise _malformed(text, f"nothing follows {':' if colon and not check else '@'!r}")
    for part in (target, check):
        if part and _PART.fullmatch(part) is None:
            raise _malformed(text, f"{part!r} is not a name or a glob")
    if not at:
        return Pattern(text, target, check or None)
    if "://" not in right and _CODE.fullmatch(right):
        right = f"{CODE}://{right}"
    if "://" in right:
        pinned_code = _PINNED_CODE.fullmatch(right)
        made = spelled(pinned_code[1] if pinned_code else right)
        release = _version(text, pinned_code[2]) if pinned_code else None
        argument = _argument(text, made)
        return Pattern(text, target, check or None, made.name, release, argument=argument)
    subject, pin, version = right.partition("==")
    subject, plus, fault = subject.partition("+")
    if plus and (pin or _PART.fullmatch(fault) is None):
        raise _malformed(text, "an injected bug is written +NAME and cannot have a version")
    if not (plus and not subject) and _PART.fullmatch(subject) is None:
        raise _malformed(text, f"{subject!r} is not a subject name (only ==VERSION may follow one)")
    pinned = _version(text, version) if pin else None
    return Pattern(text, target, check or None, subject or None, pinned, fault)


def with_fault(text: str, fault: str) -> str:
    """Return the selection with `+FAULT` added.

    Raise FarmError if the selection already has a version, an argument or an injected bug.
    """
    pattern = parse(text)
    if pattern.fault or pattern.argument or pattern.version:
        raise FarmError(
            f"--fault {fault} is for a reference subject, but {text!r} already has a version, "
            "an argument or an injected bug: remove that part"
        )
    return f"{text}+{fault}" if "@" in text else f"{text}@+{fault}"


def names_in(texts: Iterable[str]) -> set[str] | None:
    """Return the target names in the selections, or None if any of those names is a glob."""
    names = {parse(text).target for text in texts}
    return None if any(map(is_glob, names)) else names


def is_code(text: str) -> bool:
    """Return whether a selection or a job names the user's code as a built-in target's subject."""
    subject = text.partition("@")[2]
    if "://" in subject:
        return subject.startswith(f"{CODE}://")
    return _CODE.fullmatch(subject) is not None


def is_path(text: str) -> bool:
    """Return whether a selection is a path to tests, optionally followed by `::TEST`."""
    path = text.partition("::")[0]
    if "://" in path:  # the name of a job, such as pytest:tests@suite://test_x.py
        return False
    return path.endswith(".py") or ("/" in path and "@" not in path and pathlib.Path(path).exists())


def is_glob(part: str) -> bool:
    """Return whether a part of a selection contains a wildcard."""
    return _GLOB.search(part) is not None


def _version(text: str, version: str) -> str:
    if not version:
        raise _malformed(text, "no version follows '=='")
    from packaging.version import InvalidVersion, Version

    try:
        return str(Version(version))
    except InvalidVersion:
        raise _malformed(text, f"{version!r} is not an exact version such as 1.2.3") from None


def _argument(text: str, made: Spelled) -> str:
    """Return the argument after `name://`. For `tcp`, return a normalized loopback address."""
    if _PART.fullmatch(made.name) is None or not made.argument:
        raise _malformed(text, "write name://ARGUMENT, e.g. tcp://127.0.0.1:6379")
    return _address(text, f"tcp://{made.argument}") if made.name == "tcp" else made.argument


def _address(text: str, url: str) -> str:
    example = "write @tcp://127.0.0.1:6379"
    try:
        parts = urllib.parse.urlsplit(url)
        host, port = parts.hostname, parts.port
    except ValueError:
        host, port = None, None
    if not host or not port or parts.path or parts.query or parts.username is not None:
        raise FarmError(f"malformed address in {text!r}: {example}")
    try:
        loopback = host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        loopback = False
    if not loopback:
        raise FarmError(
            f"{text!r}: the farm tests only servers on this machine, not {host}: {example}"
        )
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _malformed(text: str, reason: str) -> FarmError:
    return FarmError(f"malformed selection {text!r}: {reason}: {FORM}")
