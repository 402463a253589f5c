"""Gives the inputs of an older crash their values or calls, while they still show the crash."""

from __future__ import annotations

import dataclasses

from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes import stored_cases, stored_meanings
from fuzzfarm.harness.crashes.crash import Crash, without_secrets
from fuzzfarm.harness.crashes.examples import with_witnesses
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.meaning import meaning_of
from fuzzfarm.harness.jobs import replay_cases, witness_replays
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.witness_replays import FailedInput
from fuzzfarm.harness.support.home import Home


def convert_example(home: Home, crash: Crash, failure: Failure) -> Crash:
    """Store the meaning with which a crash's example has just failed, if it has less."""
    before, now = map(stored_meanings.completeness, (crash.example.failure, failure))
    if now <= before or not stored_cases.is_generated(failure):
        return crash

    def converted(known: Crash) -> Crash:
        if meaning_of(stored_meanings.input_of(known.example.data, failure)) is None:
            return known  # another input has become the example
        old = known.example.failure
        case = failure.case
        if old.case is not None and case is not None:  # only a run finds the suspected lines
            case = dataclasses.replace(old.case, meaning=case.meaning)
        new = dataclasses.replace(old, case=case, call=failure.call)
        example = dataclasses.replace(known.example, failure=new)
        return without_secrets(dataclasses.replace(known, example=example))

    return crashes.change(home, crash.id, converted)


def convert_witnesses(home: Home, job: Job, crash: Crash) -> Crash:
    """Replay the witnesses that have only decisions, and store the values of those that fail."""
    bare = [
        witness
        for witness in crash.witnesses
        if witness.meaning is None and witness_replays.runs_on(job, crash, witness)
    ]
    # The replays of a hang would take too long.
    if not bare or crash.kind == "hang" or not stored_cases.is_generated(crash.example.failure):
        return crash
    converted = []
    with replay_cases.replaying(home, job) as replayer:
        for witness in bare:
            failure = replayer.attempt(witness.data).failure
            if failure is not None and FailedInput(job, witness.data, failure).shows(home, crash):
                meaning = meaning_of(stored_meanings.input_of(witness.data, failure))
                converted.append(dataclasses.replace(witness, meaning=meaning))
    return crashes.change(home, crash.id, lambda known: with_witnesses(known, converted))
