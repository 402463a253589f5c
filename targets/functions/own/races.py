"""The check `concurrent`, which uses the registry of the user's program from two threads."""

from __future__ import annotations

import itertools
from typing import Final

from hypothesis import strategies as st

from fuzzfarm.targets.functions.own.guests import Guest
from fuzzfarm.targets.functions.subjects.code import OwnRuntime
from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.kit.races import burst_check
from fuzzfarm.targets.kit.races.bursts import Burst
from fuzzfarm.targets.toolkit.program.stand_ins import Remote
from fuzzfarm.targets.toolkit.program.wire import Request

Plan = tuple[bool, str, str]
"""Whether the function exists before the race, and the operation of each thread."""
_WRITES: Final = ("deploy", "remove", "disable")
_PLANS: Final = (
    *((False, "deploy", other) for other in ("deploy", "remove", "invoke")),
    *((True, *pair) for pair in itertools.combinations_with_replacement(_WRITES, 2)),
    *((True, write, "invoke") for write in _WRITES),
)


def strategy() -> st.SearchStrategy[Plan]:
    """Return the strategy for the pairs of calls on one name."""
    return st.sampled_from(_PLANS)


def check(plan: Plan, subject: OwnRuntime) -> None:
    """Raise Violation if two concurrent calls have an outcome that neither order of them has."""
    code = subject.code
    assert isinstance(code, ProgramCode), "`unfit_checks` leaves out Python code"
    code.program.require_threads()
    remote = Remote.of(code.program, code.interface)

    def request(operation: str, guest: Guest = Guest.EMPTY) -> Request:
        if operation == "invoke":
            return remote.request(operation, "a", "{}")
        if operation == "deploy" or operation not in subject.operations:
            return remote.request("deploy", "a", subject.module(guest))
        return remote.request(operation, "a")

    exists, first, second = plan
    before = [remote.request("new"), *([request("deploy")] if exists else [])]
    # The two modules differ, so that a later call shows which one has won.
    threads = ((request(first),), (request(second, Guest.PANIC),))
    # A hash spares the compilation that a call may need.
    read = request("module_hash" if "module_hash" in subject.operations else "invoke")
    after = [read]
    if "remove" in subject.operations:  # a second entry of the name would outlive this
        after += (request("remove"), read)
    compared = {"module_hash", *(("deploy", "remove") if subject.answers_true else ())}
    closing = remote.request("close")
    burst_check.check(Burst(remote, tuple(before), threads, (*after, closing), frozenset(compared)))
