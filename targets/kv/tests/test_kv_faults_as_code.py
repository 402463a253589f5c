"""The injected bugs of the reference are also found if it is selected as a user's code."""

import pytest

from fuzzfarm.targets.kv.reference.faults import FAULTS
from fuzzfarm.targets.kv.tests.reference_store import ReferenceStore
from fuzzfarm.targets.tests import machines, races
from fuzzfarm.targets.tests.machine_findings import machine_of
from fuzzfarm.targets.toolkit import faults

FOUND = {
    "set-keeps-end": "",
    "counter-forgets-end": "",
    "ends-late": "precision=0.5",
    "condition-sees-ended": "",
    "expired-is-only-hidden": "",
    "counter-wraps": "",
    "packed-is-cut": "",
    "refused-write-says-ok": "",
    "memory-leaks": "",
}
"""The faults that `test_kv_exports.py` searches for, each with the declarations that it needs."""
RACES = {"counter-races": "incr", "condition-races": "add"}
BEYOND_THE_INTERFACE = {
    "it needs another command": (
        *("append-forgets-end", "rename-forgets-end", "exists-counts-once", "length-as-stored"),
        *("counts-old-fields", "empty-hash-stays", "two-types-in-one"),
    ),
    "stores differ on it": ("past-end-is-ignored", "mset-in-parts", "reaper-starves"),
    "it needs the store's own count of its memory": ("limit-ignored-when-growing",),
    "it needs a login": ("tenants-by-prefix", "wrong-password-binds"),
    "it needs a socket": ("count-kills", "cut-line-hangs", "cut-command-echoes"),
}
UNSEEN = [fault for names in BEYOND_THE_INTERFACE.values() for fault in names]


def search(declarations, examples):
    machines.run(machine_of("kv", ReferenceStore, declarations)[0], examples, 1)


def test_every_fault_is_found_or_has_a_reason():
    assert sorted([*FOUND, *RACES, *UNSEEN]) == sorted(FAULTS)


@pytest.mark.nightly
@pytest.mark.parametrize("declarations", sorted({*FOUND.values()}))
def test_the_reference_passes(declarations):
    search(declarations, 100)


@pytest.mark.integration
def test_the_reference_has_no_race():
    assert races.searched("kv", ReferenceStore, examples=30) == {}


@pytest.mark.integration
@pytest.mark.parametrize("fault", UNSEEN)
def test_a_fault_beyond_the_interface_gives_no_report(fault):
    with faults.planted(fault):
        search("", 15)
