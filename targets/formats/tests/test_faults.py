"""Each injected bug of the reference is detected by its check on a small input."""

from __future__ import annotations

import importlib

import pytest

from fuzzfarm.targets.formats import TARGET
from fuzzfarm.targets.formats.cbor.subjects import reference
from fuzzfarm.targets.toolkit import faults, resource
from fuzzfarm.targets.toolkit.oracles import Violation

INPUTS = {
    "cbor-break-anywhere": "82 00 ff",
    "cbor-mixed-chunks": "7f 41 61 ff",
    "cbor-lenient-text": "61 ff",
    "cbor-half-subnormal": "04 11",
    "cbor-negative-edge": "3b ffffffffffffffff",
    "cbor-reserves-claims": "5a 10000000 00",
    "cbor-recurses": "81" * 3000 + "00",
    "cbor-looks-back": "bf" + "0000" * 64 + "ff",
    "cbor-state-after-error": "83 00 01 02",
    "cbor-loses-head": "82 00 19 0100",
}


@pytest.fixture(autouse=True)
def _measured(monkeypatch: pytest.MonkeyPatch) -> None:
    """Measure every execution, as a replay does."""
    monkeypatch.setattr(resource, "every", 1)


def _checks(name: str) -> tuple[str, ...]:
    checks = TARGET.faults[name].checks
    assert checks
    return checks


@pytest.mark.integration
@pytest.mark.parametrize("name", sorted(TARGET.faults))
def test_injected_bug_is_detected(name: str) -> None:
    data = bytes.fromhex(INPUTS[name])
    with faults.planted(name):
        subject = reference()
        for check in _checks(name):
            module = importlib.import_module(f"fuzzfarm.targets.formats.{check}")
            with pytest.raises((Violation, RecursionError)):
                module.check(data, subject)


@pytest.mark.parametrize("name", sorted(TARGET.faults))
def test_the_same_input_passes_without_the_injected_bug(name: str) -> None:
    data = bytes.fromhex(INPUTS[name])
    for check in _checks(name):
        importlib.import_module(f"fuzzfarm.targets.formats.{check}").check(data, reference())
