"""The checks detect each bug that can be injected into the reference."""

import pytest

from fuzzfarm.targets.mysql import TARGET
from fuzzfarm.targets.mysql.inputs import examples
from fuzzfarm.targets.mysql.subjects.reference import reference
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load

FOUND_BY = {
    "claimed-length": (examples.CLAIMS[0], Violation),
    "short-statement": (examples.stream([b"\x17\x01"]), IndexError),
    "torn-header": (examples.stream([b"\x03DO 0"], options=b""), Violation),
    "continuation": (examples.SPLIT[0], Violation),
    "first-word": (examples.query("SELECT\t1"), Violation),
    "lock-case": (examples.query("select a from t for update"), Violation),
}


@pytest.mark.parametrize("fault", TARGET.faults)
def test_an_input_fails_only_with_its_injected_bug(fault):
    data, error = FOUND_BY[fault]
    (name,) = TARGET.faults[fault].checks
    check = load(TARGET.checks[name].check)
    check(data, reference())
    with faults.planted(fault), pytest.raises(error):
        check(data, reference())
