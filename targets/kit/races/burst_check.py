"""The check `concurrent` on a program, which reports a race with its calls and its frequency.

A target passes a `Burst` to `check`, and its explainer passes the `Tally` in the violation's facts
to `explain`. This burst looks for a name that is registered twice:

    call = remote.request
    deploy = call("deploy", "a", module)
    after = (call("invoke", "a"), call("close"))
    check(Burst(remote, (call("new"),), ((deploy,), (deploy,)), after, frozenset(["invoke"])))

A target that has plans for Python code uses `check_plan` instead.
"""

from __future__ import annotations

import dataclasses
import functools
import itertools
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.kit.races import burst_oracle, oracle, playing
from fuzzfarm.targets.kit.races.burst_oracle import NoVerdict, Tally
from fuzzfarm.targets.kit.races.bursts import Burst, History, Requests
from fuzzfarm.targets.kit.races.plans import Contest, Plan
from fuzzfarm.targets.toolkit import caveats, custom_coverage, notes, remarks
from fuzzfarm.targets.toolkit.explanations import Explanation
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.program import bubbles, languages, outcomes, sessions, together
from fuzzfarm.targets.toolkit.program.operations import OPEN
from fuzzfarm.targets.toolkit.program.outcomes import Cause, Exchange, ProgramCrash
from fuzzfarm.targets.toolkit.program.stand_ins import Remote
from fuzzfarm.targets.toolkit.program.wire import Origin
from fuzzfarm.targets.toolkit.servers.starting import last_words

NO_OVERLAP: Final = "the program's threads have hardly run at the same time: give it two idle cores"
_MOST_OUTPUT: Final = 4000
_SANITIZER: Final = re.compile(
    r"\w+Sanitizer: (?!DEADLYSIGNAL)[a-zA-Z-]+(?: [a-z-]+-free| race)?|(?<=WARNING: )DATA RACE"
)
_failed: Final[dict[Burst, Tally]] = {}
"""The races that this process has seen. A search drops a failure that does not fail again."""


def check_plan(contest: Contest, plan: Plan) -> None:
    """Check the requests that a plan causes. `plans.for_threads` chooses that plan."""
    code = contest.code
    assert isinstance(code, ProgramCode), "Python code has switches that can be chosen"
    code.program.require_threads()
    try:
        before, first, second, after = playing.requests_of(contest, plan)
    except ProgramCrash:
        _give_no_verdict(burst_oracle.SERIAL_CRASH)
        return
    remote = Remote.of(code.program, code.interface)
    before, after = (_with_plain_folder(remote, requests) for requests in (before, after))
    check(Burst(remote, before, (first, second), after, contest.compared))


def check(burst: Burst) -> None:
    """Raise Violation if a round is not linearizable, or if the program crashes only with threads.

    Raise ProgramError if the program has no threads. See `Greeting.has_threads`.
    """
    names = _names(burst, burst.racing)
    custom_coverage.reach("race", *names)
    try:
        if notes.is_recording():
            tally = burst_oracle.tally_of(burst, burst_oracle.REPLAY)
        else:
            tally = _failed.get(burst) or burst_oracle.tally_of(burst, burst_oracle.SEARCH)
    except NoVerdict as reason:
        _give_no_verdict(str(reason))
        return
    if tally.overlaps or tally.failures:
        oracle.SERIALIZABLE.count()
        oracle.NO_DEADLOCK.count()
    else:
        remarks.untested(NO_OVERLAP)
    if not tally.failures:
        if tally.lacks_overlaps(burst_oracle.REPLAY):
            caveats.add(caveats.Kind.NO_SWITCHES, NO_OVERLAP)
        return
    _failed[burst] = tally
    detail = f"{' and '.join(names)}, {_frequency(tally)}"
    if tally.crash is not None:
        output = tally.crash.outputs[0].strip()
        stacks = "\n\n".join(bubbles.callers_in(output)) if _is_stuck(tally) else ""
        detail += f"\n{(stacks or output)[:_MOST_OUTPUT]}"
    # One race may crash in one round and give a wrong answer in the next, so the key has neither.
    key = f"concurrent: a race of {' and '.join(sorted(names))}"
    if burst.has_waited:  # an expired key or a due job takes another path
        key += ", after a wait"
    violation = Violation(_summary(tally), detail, key=key, check="concurrent", facts=tally)
    rule = oracle.NO_DEADLOCK if _is_stuck(tally) else oracle.SERIALIZABLE
    raise rule.broken(violation)


def explain(tally: Tally) -> Explanation:
    """Return the calls of the most frequent wrong round, or those of the crash."""
    burst = tally.model.burst
    if tally.crash is None:
        ((history, _),) = tally.wrong.most_common(1)
        positions = _evidence(tally, history)
        expected = _expected(tally, positions)
        shown = _exchanges(burst, history, max(positions, default=0) + 1)
    else:
        expected = "each call returns, as it does without threads"
        usual = next(iter(tally.model.histories.values()))
        shown = _exchanges(burst, usual, 0)[: len(burst.before)]
        shown += together.unanswered(burst.threads)
    at = len(burst.before)
    shown[at] = shown[at]._replace(remark=f"{_frequency(tally)}:")
    return Explanation(
        function=burst.remote.interface.name,
        summary=_summary(tally),
        expected=expected,
        needs=_needs(tally),
        replay=functools.partial(outcomes.record, *shown),
    )


def _give_no_verdict(reason: str) -> None:
    oracle.SERIALIZABLE.excuse("no-model")
    remarks.untested(reason)
    caveats.add(caveats.Kind.NO_SWITCHES, reason)


def _with_plain_folder(remote: Remote, requests: Requests) -> Requests:
    """Return the requests without their scratch folder, so that equal plans give equal bursts."""
    opening = f"{remote.interface.name}.{OPEN}"
    return tuple(
        request._replace(arguments=(sessions.SITE,)) if request.operation == opening else request
        for request in requests
    )


def _names(burst: Burst, requests: Requests) -> list[str]:
    return [burst.remote.interface.operation(request.operation).method for request in requests]


def _is_stuck(tally: Tally) -> bool:
    crash = tally.crash
    if crash is None:
        return False
    is_pending = crash.report is not None and crash.report.origin is Origin.PENDING
    return crash.cause is Cause.HANG or is_pending or bubbles.is_deadlock(crash)


def _summary(tally: Tally) -> str:
    if tally.crash is None:
        return "a race gives a wrong outcome"
    if _is_stuck(tally):
        return "two calls end in a deadlock"
    output = "" if tally.crash.cause.is_limit else tally.crash.outputs[0]
    found = _SANITIZER.search(output)
    words = found[0] if found else last_words(output)
    return f"a race crashes the program ({words or tally.crash.cause.value})"


def _frequency(tally: Tally) -> str:
    if tally.crash is not None and tally.crash.report is None:
        return f"within the first {tally.rounds:,} rounds"
    return f"in {tally.failures:,} of {tally.rounds:,} rounds"


def _needs(tally: Tally) -> tuple[str, ...]:
    """Return the phrases that group the races of one call that is not atomic with any other.

    That call also races with itself, or with a plain read. After a wait, a read may write too.
    """
    burst = tally.model.burst
    if tally.crash is not None:
        return ("concurrent calls",)
    suspects = [(calls, calls) for calls in burst.threads]
    if burst.after and not burst.has_waited:
        read = burst.after[0]._replace(time_ms=burst.racing[0].time_ms)
        suspects += ((calls, (read,)) for calls in burst.threads)
    for threads in suspects:
        if set(threads) == set(burst.threads) or _fails(
            dataclasses.replace(burst, threads=threads)
        ):
            return (f"a call during {' and '.join(_names(burst, threads[0]))}",)
    if burst.has_waited:
        return "concurrent calls", "time that passes"
    return (f"concurrent calls of {' and '.join(sorted({*_names(burst, burst.racing)}))}",)


def _fails(burst: Burst) -> bool:
    try:
        return burst_oracle.tally_of(burst, burst_oracle.BLAME).failures > 0
    except NoVerdict:
        return False


def _evidence(tally: Tally, history: History) -> Sequence[int]:
    """Return the positions of the fewest calls whose outcomes no serial order has together."""
    model = tally.model
    return oracle.evidence(
        model.outcomes(history), [*map(model.outcomes, model.histories.values())]
    )


def _expected(tally: Tally, positions: Sequence[int]) -> str:
    if not positions:
        return "the outcome of the order in which the calls were made"
    burst = tally.model.burst
    language = languages.named(burst.remote.program.greeting.language)
    requests = (*burst.racing, *burst.after)

    def words(history: History) -> Iterator[str]:
        answers = (*history.racing, *history.after)
        for at in positions:
            yield sessions.result(
                language, burst.remote.program.reply_to(requests[at], answers[at])
            )

    orders = (" and ".join(words(history)) for history in tally.model.histories.values())
    names = _names(burst, tuple(requests[at] for at in positions))
    return (
        f"{', or '.join(dict.fromkeys(orders))} from {' and '.join(map(language.name_of, names))}"
    )


def _exchanges(burst: Burst, history: History, count: int) -> list[Exchange]:
    """Return the calls before the race, the racing ones, and later ones up to a position."""
    threads = [thread for thread, calls in enumerate(burst.threads, 1) for _ in calls]
    later = burst.after[: max(count - len(threads), 0)]
    requests = (*burst.before, *burst.racing, *later)
    owners = itertools.chain([0] * len(burst.before), threads, itertools.repeat(0))
    found = []
    for request, answer, thread in zip(requests, history.answers, owners, strict=False):
        found.append(Exchange(request, burst.remote.program.reply_to(request, answer), thread))
    return found
