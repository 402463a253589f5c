"""Crashes that fall into known groups, for the tests of how groups are shown and filed."""

from fuzzfarm.harness.crashes.store import record
from fuzzfarm.harness.failures.failure import from_exception
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.triage.tests.filing import occurrence


def member(home, command, cause="value is out of range", **changes):
    """Store a violation in a command. One `cause` gives one group, the shortest name first."""
    violation = Violation(
        f"{command} replies differently", expected=ValueError(cause), actual=len(command)
    )
    usual = {"failure": from_exception(violation), "data": command.encode(), "time_s": 1.7e9}
    return record(home, occurrence(**usual | changes))[0]
