"""The kinds of injection that the farm detects, and the options that select them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support.errors import FarmError

KINDS: Final = ("shell", "eval", "pickle", "path")
"""The names of the detectors, as in `Check.detect` and `--no-detect`."""
ALL: Final = "all"
"""The value of `--no-detect` that stands for every detector."""
FINDINGS: Final = {
    "command injection": "shell",
    "code injection": "eval",
    "pickle injection": "pickle",
    "marshal injection": "pickle",
    "path traversal": "path",
}
"""The detector of each finding. A violation's key is the finding, ` in ` and the location."""


def detector_of(key: str) -> str:
    """Return the detector that reports violations with this key, or "" if none does.

    >>> detector_of("code injection in formulas.evaluate"), detector_of("the sum is wrong")
    ('eval', '')
    """
    finding, separator, _ = key.partition(" in ")
    return FINDINGS.get(finding, "") if separator else ""


def attribution(title: str, subject: str) -> str:
    """Return what a crash means for the subject if its title names an injection, or else ""."""
    if title.partition(":")[0] not in FINDINGS:
        return ""
    return f"a security bug in {subject} or in its caller, unless this input is always trusted"


def unknown_kind(kinds: Iterable[str]) -> str:
    """Return a message about the first name that is no detector, or "" if all are."""
    for kind in kinds:
        if kind not in KINDS:
            return f"there is no injection detector {kind!r}: choose from {', '.join(KINDS)}"
    return ""


def limits_of(options: Mapping[str, Sequence[str]]) -> dict[str, list[str]]:
    """Return the values of `Check.detect` and `Check.roots` for the options `no-detect` and `root`.

    A relative root is taken from the project's root, as `user_code.portable` writes it. Raise
    FarmError for an unknown detector, or for options that contradict each other.

    >>> limits_of({"no-detect": ["eval,pickle"], "root": ["/srv/files"]})
    {'detect': ['shell', 'path'], 'roots': ['/srv/files']}
    """
    from fuzzfarm.targets.support.user_code import located

    off = [kind.strip() for text in options.get("no-detect", ()) for kind in text.split(",")]
    if message := unknown_kind(kind for kind in off if kind != ALL):
        raise FarmError(f"--no-detect: {message} or {ALL}")
    detect = [kind for kind in KINDS if kind not in off and ALL not in off]
    roots = [str(located(root)) for root in options.get("root", ())]
    if roots and "path" not in detect:
        raise FarmError("--root needs the path detector, which --no-detect turns off: drop one")
    return {"detect": detect, "roots": roots}
