"""Runs a step of the action in which `fuzz diff` has a seed and counts executions."""

import runpy

from fuzzfarm.reports.action import differences
from fuzzfarm.reports.command import follow

EXECUTIONS_PER_MINUTE = 6000


def counted(*words, show):
    at = words.index("--minutes")
    executions = round(float(words[at + 1]) * EXECUTIONS_PER_MINUTE)
    budget = ("--executions", str(executions), "--seed", "1", "--jobs", "1")
    return follow(*words[:at], *budget, *words[at + 2 :], show=show)


if __name__ == "__main__":
    differences.follow = counted
    runpy.run_module("fuzzfarm.reports.action", run_name="__main__")
