"""Plays concurrent plans on a sample, and returns the findings as a user would get them."""

import contextlib

import hypothesis

from fuzzfarm.targets.tests import findings, own_code
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load


def checker(target, code, declarations=""):
    """Return the declaration of the check `concurrent` for a sample, and the subject."""
    jobs, subject = own_code.jobs(target, code, f"concurrent=true&{declarations}")
    (job,) = (job for job in jobs if job.check_name == "concurrent")
    return job.check, subject


class _Found(BaseException):
    """The signal that ends a search."""


def searched(target, code, declarations="", examples=100, until=None):
    """Return a failing plan for each crash key of a seeded search, which may end at one key."""
    check, subject = checker(target, code, declarations)
    found = {}

    @hypothesis.seed(1)
    @hypothesis.settings(
        max_examples=examples,
        database=None,
        deadline=None,
        phases=[hypothesis.Phase.generate],
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    @hypothesis.given(load(check.strategy)())
    def search(plan):
        try:
            load(check.check)(plan, subject)
        except Violation as violation:
            found.setdefault(violation.oracle, plan)
        if until in found:
            raise _Found

    with contextlib.suppress(_Found):
        search()
    return found


def violation_of(target, code, plan, declarations=""):
    """Return the violation that a plan gives in a search, or None."""
    check, subject = checker(target, code, declarations)
    try:
        load(check.check)(plan, subject)
    except Violation as violation:
        return violation
    return None


def demonstrated(target, code, plan, declarations=""):
    """Return the demonstration that the replay of a plan gives."""
    check, subject = checker(target, code, declarations)

    def replay():
        load(check.check)(plan, subject)

    return findings.demonstrated(target, "concurrent", b"", subject, replay, [code.__module__])
