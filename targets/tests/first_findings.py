"""Searches sample code until a check of bytes fails, and returns the exported test."""

import functools

import pytest

from fuzzfarm.targets.tests import findings, own_code
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.same_failure import error_of


def search(target, code, declarations, adapts=(), measured=None, key=""):
    """Return the first finding whose crash key begins with `key`, or None.

    With `measured`, only that input runs, and its costs are measured.
    """
    selected, subject = own_code.jobs(target, code, declarations, adapts)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(resource, "every", resource.NEVER if measured is None else 1)
        for job in selected:
            for data in [measured] if measured else own_code.inputs_of(job, 100):
                run = functools.partial(load(job.check.check), data, subject)
                error = error_of(run)
                if error and getattr(error, "oracle", "").startswith(key):
                    own = [code.__module__, *adapts]
                    return findings.demonstrated(target, job.check_name, data, subject, run, own)
    return None


def exported(target, code, declarations, adapts=(), measured=None, key=""):
    """Return the test of a bug, which the search must miss without the declarations, if any."""
    assert not (declarations and search(target, code, "", adapts, measured, key)), declarations
    found = search(target, code, declarations, adapts, measured, key)
    assert found is not None, f"{code.__qualname__} passes with {declarations!r}"
    assert found.test is not None, found
    assert "(Exception)" not in findings.source_of(found)
    return findings.source_of(found)
