"""Each injected bug of the reference is detected by its checks on a minimal input."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import pytest

from fuzzfarm.targets.path import TARGET
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.path.subjects.reference import server
from fuzzfarm.targets.toolkit import faults, references
from fuzzfarm.targets.toolkit.kinds import Fuzz
from fuzzfarm.targets.toolkit.oracles import Violation

CAUGHT: Final = (
    ("dots-pass", "contain", b"/../secret.txt"),
    ("decodes-twice", "serve", b"/per%2541.txt"),
    ("decodes-twice", "policy", b"/%252e%252e/secret.txt"),
    ("slashes-decode", "policy", b"/docs%2fguide.txt"),
    ("slashes-decode", "contain", b"/..%2fsecret.txt"),
    ("overlong", "policy", b"/%c0%ae%c0%ae/secret.txt"),
    ("contains-by-prefix", "contain", b"/link-sibling/secret.txt"),
    ("links-pass", "contain", b"/link-file.txt"),
    ("blocks-the-spelling", "policy", b"//vendor/lib.txt"),
    ("hides-the-spelling", "policy", b"/link-env.txt"),
    ("host-anchors-the-root", "contain", b"/secret.txt\nHost: ../secret"),
    ("runs-the-neighbours-script", "policy", b"/neighbour.php\nHost: a.example"),
    ("script-by-lower-case", "policy", b"/lib/OLD.PHP"),
    ("zero-quality-accepts", "policy", b"/style.css\nAccept-Encoding: gzip;q=0"),
    ("index-of-a-file", "policy", b"/hello.txt/"),
    ("redirects-by-the-path", "contain", b"//docs"),
)
CHECKS: Final[dict[str, Callable[[bytes, FileServer], None]]] = {
    name: references.load(check.check)
    for name, check in TARGET.checks.items()
    if isinstance(check, Fuzz)
}


@pytest.mark.parametrize(("fault", "check", "data"), CAUGHT)
def test_an_input_fails_only_with_its_injected_bug(fault: str, check: str, data: bytes) -> None:
    CHECKS[check](data, server())
    with faults.planted(fault), pytest.raises(Violation):
        CHECKS[check](data, server())


@pytest.mark.parametrize("check", ["contain", "total"])
def test_an_exception_in_the_reference_propagates(check: str) -> None:
    """A NUL byte normally gets a response, but raises ValueError with the injected bug."""
    CHECKS[check](b"/x%00", server())
    with faults.planted("nul-fails"), pytest.raises(ValueError, match="null"):
        CHECKS[check](b"/x%00", server())


def test_every_injected_bug_has_a_test_input() -> None:
    assert {fault for fault, _, _ in CAUGHT} | {"nul-fails"} == set(TARGET.faults)
    for fault in TARGET.faults.values():
        assert set(fault.checks or ()) <= set(TARGET.checks)
