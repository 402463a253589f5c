"""Canaries replace the part of an input that a call has received, and no chance match."""

import pytest

from fuzzfarm.harness.workers.injection.sinks import DangerousCall
from fuzzfarm.harness.workers.injection.steering import ProbeSteering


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
