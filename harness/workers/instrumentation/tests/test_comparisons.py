"""Comparisons are reported only part of the time, which never changes the subject's behavior."""

from __future__ import annotations

import json
import pathlib
import sys

import pytest

from fuzzfarm.harness.workers.tests.test_children import python

pytest.importorskip("atheris")
SUBJECT = """
class Reader:
    def read(self, number):
        return [self.size(part) for part in range(number) if part > 1]

    @staticmethod
    def size(number):
        return "large" if number > 2 else "small"
"""
SCRIPT = """
import json, sys
import atheris
from fuzzfarm.harness.workers.instrumentation import branch_counts as counts
from fuzzfarm.harness.workers.instrumentation import import_hook as instrument
from fuzzfarm.harness.workers.instrumentation.comparisons import Compares
from fuzzfarm.harness.workers.instrumentation.patch_cache import COUNTS
sys.path.insert(0, sys.argv[1])
instrument.install(["subject"], hooks=COUNTS)
import subject
counts.begin()
told, usual = [], atheris._trace_cmp
atheris._trace_cmp = lambda *terms: told.append(terms[:2]) or usual(*terms)
compares, seen = Compares(("subject",)), []
for turn in range(4):
    told.clear()
    counts.clear()
    result = subject.Reader().read(5)
    seen.append([len(told), result, counts.copy().hex()])
    compares.enable(turn % 2 == 1)
print(json.dumps(seen))
"""


@pytest.mark.integration
def test_comparisons_are_reported_intermittently(tmp_path: pathlib.Path) -> None:
    """Results and branch counts do not depend on whether comparisons are reported."""
    (tmp_path / "subject.py").write_text(SUBJECT, encoding="utf-8")
    done = python(SCRIPT, str(tmp_path))
    assert done.returncode == 0, done.stderr
    first, quiet, again, quiet_again = json.loads(done.stdout)
    assert first[0] == again[0] == (3 if sys.version_info < (3, 12) else 8)  # with those inlined
    assert quiet[0] == quiet_again[0] == 0
    assert first[1:3] == quiet[1:3] == again[1:3]


LONG = """
import json, sys
from fuzzfarm.harness.workers.instrumentation import import_hook as instrument
from fuzzfarm.harness.workers.instrumentation import string_hooks as questions, variants
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.workers.instrumentation.patch_cache import COUNTS
sys.path.insert(0, sys.argv[1])
instrument.install(["subject"], questions.rewritten, COUNTS)
import subject
feedback, seen = Feedback(("subject",)), []
feedback.install()
subject.Reader().read(5)
variants.find_holders()
telling = subject.Reader.size.__code__
for size in (5, *[6000] * 9, 5):
    feedback.begin()
    subject.Reader().read(size)
    tells = subject.Reader.size.__code__ is telling
    seen.append([tells, sorted(feedback.branches()), len(feedback.operands)])
print(json.dumps(seen))
"""


@pytest.mark.integration
def test_most_long_test_cases_stop_reporting_comparisons(tmp_path: pathlib.Path) -> None:
    """Their features stay the same, and a short test case after them reports all comparisons."""
    (tmp_path / "subject.py").write_text(SUBJECT, encoding="utf-8")
    done = python(LONG, str(tmp_path))
    assert done.returncode == 0, done.stderr
    short, *long, short_again = json.loads(done.stdout)
    assert short == short_again
    assert [tells for tells, _, _ in long] == [True, *[False] * 7, True]
    assert all(features == long[0][1] != short[1] for _, features, _ in long)
