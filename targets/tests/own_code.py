"""Runs a built-in target's checks on sample code in this process, as `TARGET@MODULE:NAME` does."""

import random

from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load


def jobs(target, code, declarations="", adapts=()):
    """Return the jobs for a function or class of a test module, and their subject."""
    name = f"{code.__module__}:{code.__qualname__}"
    selected = select([f"{target}@{name}?{declarations}"], discover(names=[target]))
    subject = selected[0].subject
    # The sample is the only code under test, although it lives in fuzzfarm's package.
    settings = {**subject.described.settings, "own": [code.__module__, *adapts]}
    return selected, load(subject.adapter)(settings)


def failures(target, code, declarations="", executions=400, until=None):
    """Return the failures on the seeds and on seeded mutations by their crash keys.

    The search ends at the first failure whose key begins with `until`.
    """
    selected, subject = jobs(target, code, declarations)
    found = {}
    every, resource.every = resource.every, resource.NEVER
    try:
        for job in selected:
            check = load(job.check.check)
            for data in _inputs(job, executions):
                try:
                    check(data, subject)
                except Violation as violation:
                    found.setdefault(violation.oracle, f"{violation} for {data!r}")
                except Exception as error:  # any other error is a crash of the sample
                    found.setdefault(type(error).__name__, f"{error} for {data!r}")
                if until is not None and any(key.startswith(until) for key in found):
                    return found
    finally:
        resource.every = every
    return found


def finds(target, code, declarations, key):
    """Return whether a search finds a failure whose crash key begins like this."""
    found = failures(target, code, declarations, executions=800, until=key)
    return any(other.startswith(key) for other in found)


def _inputs(job, executions):
    inputs = job.check.inputs(job.subject)
    folder = job.found.corpus / inputs.seeds
    seeds = [path.read_bytes() for path in sorted(folder.iterdir()) if path.stat().st_size < 2000]
    yield from seeds
    mutate, rng = load(inputs.mutate), random.Random(1)
    for _ in range(executions):
        yield mutate(rng.choice(seeds), 1000, rng)
