"""Canaries replace the part of an input that a call has received, and no chance match."""

import contextlib
import importlib
import runpy
import sys

import pytest

from fuzzfarm.harness.workers.injection.paths import Paths
from fuzzfarm.harness.workers.injection.sinks import DangerousCall
from fuzzfarm.harness.workers.injection.steering import ProbeSteering
from fuzzfarm.harness.workers.injection.watch import Detectors, DetectorSettings


@pytest.mark.parametrize(
    ("received", "first_probe"),
    [
        ("/srv/k7.txt", b"get CANARY shop;"),
        ("/srv/xk7 shopx", b"get CANARY;"),
        (b"/srv/shop/words", b"get k7 CANARY;"),
        ("/srv/tmpak7zq", b"get k7 shop;CANARY"),
        ("/checkouts/shop/words", b"get k7 shop;CANARY"),
    ],
)
def test_the_first_probe_replaces_the_received_part_or_appends(monkeypatch, received, first_probe):
    monkeypatch.syspath_prepend("/checkouts/shop")
    steering = ProbeSteering(100, {})
    steering.reached("site", DangerousCall(received, (b"CANARY",)), (b"get k7 shop;",))
    assert steering.next_probe(tuple, seed=1) == (first_probe,)


@pytest.mark.parametrize(
    ("load", "is_probed"), [(importlib.import_module, False), (runpy.run_module, True)]
)
def test_a_call_during_an_import_gets_no_probes(tmp_path, monkeypatch, load, is_probed):
    (tmp_path / "imported_late.py").write_text("eval('1 + 1')")
    monkeypatch.syspath_prepend(tmp_path)
    settings = DetectorSettings(("eval",), Paths((), str), (), False, 100)
    with contextlib.closing(Detectors(settings, [])) as detectors:
        detectors.run_test(lambda: load("imported_late"), lambda: (b"input",))
    sys.modules.pop("imported_late", None)
    assert bool(detectors.steering.waiting) == is_probed
