"""A run and the gate report a value that an expired write has left, and accuse no dialect."""

import pytest

from fuzzfarm.harness.tests.test_contract_runs import Project

pytestmark = pytest.mark.integration
STORE = """import math
import time


class subject:
    def __init__(self):
        self.entries = {}

    def set(self, key, value, ttl=None):
        if ttl is not None and ttl <= 0:
            return self.delete(key)
        self.entries[key] = value, math.inf if ttl is None else time.time() + ttl

    def get(self, key):
        value, deadline = self.entries.get(key, (None, 0))
        return value if time.time() < deadline else None

    def delete(self, key):
        self.entries.pop(key, None)
"""
STALE = STORE.replace("return self.delete(key)", "return None")
LASTING = STORE.replace("return self.delete(key)", "ttl = None")


def fuzz(folder, changed, *arguments):
    project = Project(folder, "kv")
    (project.farm.project / "part.py").write_text(STORE)
    project.commit()
    (project.farm.project / "part.py").write_text(changed)
    return project.farm.fuzz(*arguments, "--jobs", "1")


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("source", "code"), [(STALE, 1), (STORE, 0), (LASTING, 0)], ids=("stale", "expired", "lasting")
)
def test_the_machine_reports_only_the_stale_value(tmp_path, source, code):
    done = fuzz(tmp_path, source, "run", "kv:machine", "--executions", "600", "--seed", "1")

    assert done.code == code, done.stdout
    assert ("ttl=0" in done.stdout) == bool(code)


@pytest.mark.nightly
def test_the_gate_fails_once_for_the_stale_value(tmp_path):
    done = fuzz(tmp_path, STALE, "gate", "kv", "--base", "HEAD", "--executions", "20")

    assert done.code == 1, done.stdout
    assert '>>> store.set("a", b"y", ttl=0)' in done.stdout
    assert "failed: 1 new crash," in done.stdout


@pytest.mark.nightly
def test_another_meaning_of_zero_is_only_shown(tmp_path):
    done = fuzz(tmp_path, LASTING, "gate", "kv", "--base", "HEAD", "--executions", "20")

    assert done.code == 0, done.stdout
    assert "store.set('a', b'x', ttl=0); store.get('a'): b'x', and before: None" in done.stdout
