"""The exported test of each bug fails on it, passes on its fix, and fails on an accident."""

import pytest

from fuzzfarm.targets.resp import TARGET
from fuzzfarm.targets.resp.reference import faulty_parsers
from fuzzfarm.targets.resp.tests import own_parsers, own_resp3
from fuzzfarm.targets.tests import exports, first_findings
from fuzzfarm.targets.toolkit import faults

pytestmark = pytest.mark.integration
REFERENCE = ["fuzzfarm.targets.resp.reference", "fuzzfarm.targets.resp.inputs.frames"]
NEEDS = {
    "claimed-capacity": "linear",
    "deeper": "max-depth=32",
    "recopy": "linear",
    "one-more": "max-elements=1048576",
    "wide-integers": "rejects=overflow",
}
"""The declaration without which an injected bug breaks no promise."""
COSTLY = {"claimed-capacity": b"*1000000\r\n", "recopy": b"+\r\n"}
"""The inputs that are measured, because measuring all would take minutes."""
PLANTED = [
    (own_parsers.with_count, "strips", ""),
    (own_parsers.tagged, "lost-sign", ""),
    (own_parsers.from_stream, "unchecked-number", ""),
    (own_parsers.in_place, "letters-are-zero", ""),
    (own_parsers.with_rest, "early-end", ""),
    (own_parsers.all_values, "empty-for-null", ""),
    (own_parsers.Connection.read, "empty-array-for-null", ""),
    (own_parsers.with_offset, "any-length", ""),
    (own_parsers.Fed, "forgets", ""),
    (own_parsers.Fed, "repeats", ""),
    (own_parsers.with_rest, "waits-for-number", "fails-fast"),
    (own_parsers.WithGetter, "any-trailer", "strict"),
    (own_parsers.whole_message, "deeper", "max-depth=8"),
]


def truncated(text):
    return text[:20]


def reference_parser():
    return faulty_parsers.decoder()


def test_the_reference_keeps_all_declarations():
    declarations = "&".join(dict.fromkeys(NEEDS.values()))
    assert first_findings.search("resp", reference_parser, declarations, REFERENCE) is None
    for data in COSTLY.values():
        assert not first_findings.search("resp", reference_parser, "linear", REFERENCE, data)


@pytest.mark.nightly
def test_each_injected_bug_has_a_test_with_the_verdict_of_the_replay(tmp_path):
    bugs = []
    for name in TARGET.faults:
        with faults.planted(name):
            source = first_findings.exported(
                "resp", reference_parser, NEEDS.get(name, ""), REFERENCE, COSTLY.get(name)
            )
        bugs.append(exports.Bug(name, source, REFERENCE, exports.planted(name)))

    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.nightly
def test_each_planted_bug_has_a_test_with_the_verdict_of_the_replay(tmp_path, monkeypatch):
    bugs = []
    module = own_parsers.__name__
    for code, name, declaration in PLANTED:
        monkeypatch.setattr(own_parsers, "BUGS", {name})
        source = first_findings.exported("resp", code, declaration)
        bugs.append(exports.Bug(name, source, [module], {f"{module}.BUGS": {name}}))
    module = own_resp3.__name__
    for code, changes in (
        (own_resp3.native, {"(": abs}),
        (own_resp3.like_a_client, {"-": truncated}),
        (own_resp3.native, {"%": own_resp3.without_value_before_repeat}),
    ):
        monkeypatch.setattr(own_resp3, "CHANGES", changes)
        source = first_findings.exported("resp", code, "")
        bugs.append(exports.Bug(str(changes), source, [module], {f"{module}.CHANGES": changes}))

    assert exports.wrong_verdicts(tmp_path, bugs) == []
