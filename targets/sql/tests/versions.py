"""Compares two versions of sample code: in this process as the gate does, or with the real gate."""

import random

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, edit, repository
from fuzzfarm.targets.tests import findings, own_code
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.token_mutations import Words


class Version:
    """One function as a subject."""

    def __init__(self, target, code, declarations=""):
        self.target = target
        selected, self.subject = own_code.jobs(target, code, declarations)
        self.checks = {job.check_name: load(job.check.check) for job in selected}
        self.module = code.__module__

    def error(self, claim):
        try:
            self.checks[claim.check](claim.data, self.subject)
        except Exception as error:  # any error is a crash of the sample
            return error
        return None

    def finding(self, claim):
        def run():
            self.checks[claim.check](claim.data, self.subject)

        return findings.demonstrated(
            self.target, claim.check, claim.data, self.subject, run, [self.module]
        )


def inputs(comparison, subject, count):
    """Yield the examples, and seeded inputs with a mutation of each."""
    rng = random.Random(1)
    yield from comparison.examples(subject)
    for _ in range(count):
        data = comparison.draw(subject, rng)
        yield data
        yield comparison.mutate(subject, data, Words(("x", "::"), (300,)), rng)


def regression(base, now, count=1000):
    """Return the first reduced claim that only the base keeps, or None."""
    comparison = load(f"fuzzfarm.targets.{now.target}.subjects.comparison:COMPARISON")
    for data in inputs(comparison, now.subject, count):
        for claim in comparison.claims(now.subject, data):
            if not claim.declarations and now.error(claim) and not base.error(claim):
                reduced = _reduced(claim, comparison, now)
                if not base.error(reduced):
                    return reduced
    return None


def _reduced(claim, comparison, now):
    tried = {claim}
    while True:
        untried = (other for other in comparison.smaller_claims(claim) if other not in tried)
        if (smaller := next(filter(now.error, untried), None)) is None:
            return claim
        tried.add(claim := smaller)


def gate(tmp_path, target, source, old, new):
    """Run the gate on a project whose `app.answer` has one text replaced."""
    settings = f'[tool.fuzzfarm.subjects]\n{target} = "app:answer"\n'
    root = repository(tmp_path / "project", {"pyproject.toml": settings, "app.py": source})
    commit(root, "Begin")
    edit(root / "app.py", old, new)
    farm = Farm(tmp_path / "home", root)
    return farm.fuzz("gate", target, "--base", "HEAD", "--jobs", "1", "--executions", "1000")
