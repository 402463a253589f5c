"""The order in which suspects are tried, and which inputs of one crash are."""

import math

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.home import open_home
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.runs.findings import Findings
from fuzzfarm.harness.runs.trials import Trials
from fuzzfarm.targets.registry import discover


def test_new_crashes_go_first_and_a_much_smaller_input_is_always_tried(tmp_path):
    home = open_home(tmp_path)
    [job], _ = make_jobs(["canary"], discover(), home, (), 1)
    trials = Trials(tmp_path / "trials", 1)
    findings = Findings(home, "run", trials)
    for mark, size in zip("aaaaaab", (30, 29, 28, 27, 26, 5, 40), strict=True):
        findings.suspect(job, mark, Failure("exception", "Error"), b"EX".ljust(size))
    assert [len(one.suspect.data) for one in trials.finish(math.inf)] == [30, 40, 29, 28, 27, 5]
