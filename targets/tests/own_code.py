"""Runs a built-in target's checks on sample code in this process, as `TARGET@MODULE:NAME` does."""

import importlib
import random

from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.kit import promises
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load

PARSER_TARGETS = ("resp", "sql", "path", "mysql", "wasm")
MAIN_TARGETS = (*PARSER_TARGETS, "kv", "gossip", "scheduler")


def jobs(target, code, declarations="", adapts=()):
    """Return the jobs for a function or class of a test module, and their subject."""
    name = f"{code.__module__}:{code.__qualname__}"
    selected = select([f"{target}@{name}?{declarations}"], discover(names=[target]))
    subject = selected[0].subject
    # The sample is the only code under test, although it lives in fuzzfarm's package.
    settings = {**subject.described.settings, "own": [code.__module__, *adapts]}
    return selected, load(subject.adapter)(settings)


def shipped(target, name):
    """Return a built-in subject that is tested like the user's code."""
    subject = load(f"fuzzfarm.targets.{target}:TARGET").subject(name)
    return load(subject.adapter)(subject.described.settings)


def errors(target, code, declarations="", executions=400, *, measures=False):
    """Yield each error with its input, for the examples, the seeds and seeded mutations.

    With `measures`, the checks also measure time and memory.
    """
    selected, subject = jobs(target, code, declarations)
    for job in selected:
        check = load(job.check.check)
        for data in inputs_of(job, executions):
            every, resource.every = resource.every, 1 if measures else resource.NEVER
            try:
                check(data, subject)
                continue
            except Exception as caught:  # any error is a crash of the sample
                error = caught
            finally:
                resource.every = every
            yield error, data


def failures(target, code, declarations="", executions=400, until=None):
    """Return the failures by their crash keys.

    The search ends at the first failure whose key begins with `until`.
    """
    found = {}
    for error, data in errors(target, code, declarations, executions):
        key = error.oracle if isinstance(error, Violation) else type(error).__name__
        found.setdefault(key, f"{error} for {data!r}")
        if until is not None and key.startswith(until):
            break
    return found


def finds(target, code, declarations, key):
    """Return whether a search finds a failure whose crash key begins like this."""
    found = failures(target, code, declarations, executions=800, until=key)
    return any(other.startswith(key) for other in found)


def breaks(target, code, declarations, rule, *, measures=False):
    """Return whether a search finds a violation of a rule. Every violation must name one."""
    for error, data in errors(target, code, declarations, 800, measures=measures):
        if isinstance(error, Violation):
            assert error.rule, f"no rule is named by {error} for {data!r}"
            if error.rule == rule.name:
                return True
    return False


def rules_of(target):
    """Return the table of a target's rules, in the order of its module."""
    module = importlib.import_module(f"fuzzfarm.targets.{target}.checks.rules")
    return list({rule.name: rule for rule in promises.rules_in(module)}.values())


def inputs_of(job, executions):
    inputs = job.check.inputs(job.subject)
    folder = job.found.corpus / inputs.seeds
    seeds = [path.read_bytes() for path in sorted(folder.iterdir()) if path.stat().st_size < 2000]
    yield from seeds
    if job.subject.examples is not None:
        yield from load(job.subject.examples)(job.check_name)
    mutate, rng = load(inputs.mutate), random.Random(1)
    for _ in range(executions):
        yield mutate(rng.choice(seeds), 1000, rng)


def interfaces_of(target):
    """Return the operations through which a program can be the code of a built-in target."""
    return load(load(f"fuzzfarm.targets.{target}:TARGET").subjects["code"].interfaces)
