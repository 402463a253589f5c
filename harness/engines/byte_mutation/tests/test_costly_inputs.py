"""Inputs that are known to be slow get a bounded share of the effort."""

import pytest

from fuzzfarm.harness.engines.byte_mutation import costly_inputs
from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome


@pytest.mark.parametrize("costly_s", [0.1, 1.0])
def test_costly_inputs_run_but_only_for_their_share(monkeypatch, costly_s):
    spent = {b"small": 0.0, b"large": 0.0}

    class Clock:
        searching_s = staticmethod(lambda: sum(spent.values()))
        add = staticmethod(lambda _: None)

    def execute(data):
        spent[data] += costly_s if data == b"large" else 0.01

    monkeypatch.setattr(costly_inputs, "clock", Clock)
    guarded = costly_inputs.rationed(b"large".__eq__, execute)
    outcomes = {(data, guarded(data)) for data in [b"small", b"large"] * 5000}
    assert outcomes == {(b"small", None), (b"large", None), (b"large", ExecutionOutcome.IGNORED)}
    assert spent[b"large"] / sum(spent.values()) == pytest.approx(costly_inputs.SHARE, abs=0.02)
