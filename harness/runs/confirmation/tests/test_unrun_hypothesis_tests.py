"""The crash of a Hypothesis test is fixed only if its test case ran."""

from __future__ import annotations

import pathlib

import pytest
from hypothesis.database import choices_to_bytes

from fuzzfarm.harness.jobs import replay_cases, replay_evidence
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.pytest.stored import stored

TESTS = """
import pytest
from hypothesis import assume, given, strategies as st

@given(st.integers())
def test_fixed(n): pass

@given(st.data())
def test_draws_on(data): data.draw(st.integers()), data.draw(st.integers())

@given(st.integers())
def test_assumes(n): assume(n != 7)

@given(st.integers().filter(lambda n: str(n) != "7"))
def test_filters(n): pass

@given(st.integers(), st.integers())
def test_takes_more(n, m): pass

@given(st.integers())
def test_skips(n): pytest.skip("later")

@pytest.mark.skip(reason="marked")
@given(st.integers())
def test_marked(n): pass

@pytest.mark.xfail(strict=True)
@given(st.integers())
def test_xfail_fixed(n): pass

@pytest.mark.xfail(run=False)
@given(st.integers())
def test_xfail(n): pass

@given(n=st.integers())
def test_lacks_fixture(absent, n): pass
"""
REASONS = {
    "fixed": "",
    "draws_on": "",
    "assumes": "`assume`",
    "filters": "strategies",
    "takes_more": "strategies",
    "skips": "skipped (later)",
    "marked": "test_marked",
    "xfail_fixed": "",
    "xfail": "test_xfail",
    "lacks_fixture": "setup failed",
    "deleted": "does not collect",
}


@pytest.mark.integration
def test_only_a_test_case_that_ran_is_evidence(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "pyproject.toml").touch()
    (tmp_path / "test_lab.py").write_text(TESTS)
    monkeypatch.chdir(tmp_path)
    home = open_home(tmp_path / ".fuzz")
    case = replay_cases.ReplayCase(b"", "pytest:tests@suite://test_lab.py")
    job = replay_cases.job_of(case, discover(), home)
    with replay_cases.replaying(home, job) as replays:
        for name, reason in REASONS.items():
            outcome = replays.run(stored(f"test_lab.py::test_{name}", choices_to_bytes([7])))
            gap = replay_evidence.gap_in(outcome, job, None)
            assert (gap is not None) == bool(reason), (name, gap)
            assert gap is None or reason in gap.reason, name


@pytest.mark.integration
def test_kept_inputs_of_unselected_tests_are_listed_and_do_not_fail_the_run(tmp_path):
    farm = Farm(tmp_path / ".fuzz", tmp_path)
    (tmp_path / "pyproject.toml").touch()
    kept = tmp_path / ".fuzzfarm" / "pytest" / "regressions" / "tests"
    kept.mkdir(parents=True)
    for file in ("test_lab.py", "test_other.py"):
        (tmp_path / file).write_text(f"{TESTS}\n@given(st.integers())\ndef test_chosen(n): pass\n")
        (kept / file[:-3]).write_bytes(stored(f"{file}::test_marked", choices_to_bytes([7])))
    done = farm.fuzz("run", "--pytest", "test_lab.py -k chosen", "--executions", "5", "--jobs", "1")
    assert (done.code, done.stdout.count("test_marked is not selected")) == (0, 2), done
