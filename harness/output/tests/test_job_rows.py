"""The line of progress of a job agrees with its summary."""

from fuzzfarm.harness.events.events import Progress
from fuzzfarm.harness.output.job_rows import total


def test_a_pause_does_not_lower_the_rate_of_a_job():
    paused = Progress(2000, 6.0, edges=1, features=1, corpus=1, crashes=0, slowest_s=0, active_s=2)
    assert total([paused]).executions_per_s == 1000
    assert total([paused, paused]).executions_per_s == 1000
