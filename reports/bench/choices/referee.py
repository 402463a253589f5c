"""Times one tool's run of a test, counts its test cases, and exits the process at the end.

The result is written to `result.json` in the spec's folder. Time is this process's CPU time since
`start` or the first test case. Starting Python, importing and collecting the test do not count for
any tool.
"""

from __future__ import annotations

import dataclasses
import functools
import json
import os
import pathlib
import time
from typing import Any, Final

from hypothesis import strategies as st
from hypothesis.configuration import set_hypothesis_home_dir

from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.reports.bench.choices.cases import Case, case_named, test_of
from fuzzfarm.reports.bench.choices.planted import SIGN, planted_named, test_of_fault

RESULT: Final = "result.json"


@dataclasses.dataclass(frozen=True, slots=True)
class Spec:
    """The parameters of one run: the case, the seed, the CPU time limit and the result folder."""

    case: str
    seed: int
    limit_s: float
    folder: str

    def write(self) -> pathlib.Path:
        """Write the spec to `spec.json` in its folder, and return the file's path."""
        path = pathlib.Path(self.folder) / "spec.json"
        path.write_text(json.dumps(dataclasses.asdict(self)), encoding="utf-8")
        return path


def read(path: str) -> Spec:
    """Read a spec that `Spec.write` wrote."""
    return Spec(**json.loads(pathlib.Path(path).read_text(encoding="utf-8")))


class Referee:
    """Wraps a test to observe each test case that a tool runs."""

    def __init__(self, spec: Spec) -> None:
        is_planted = SIGN in spec.case
        self.case: Case = planted_named(spec.case) if is_planted else case_named(spec.case)
        self._make = test_of_fault if is_planted else test_of
        self._spec = spec
        self._began_s: float | None = None
        self._executions = 0
        self._others = 0

    def test(self, **terms: Any) -> Any:
        """Return the wrapped test with these settings.

        It exits the process at the bug and never fails.
        """
        _make_tables()
        test = self._make(self.case, deadline=None, **terms)
        inner = test.hypothesis.inner_test

        @functools.wraps(inner)
        def watched(*args: Any, **kwargs: Any) -> None:
            self._check()
            try:
                inner(*args, **kwargs)
            except Exception as error:  # an exception is either the bug or is counted and ignored
                self._judge(error)

        test.hypothesis.inner_test = watched
        return test

    def start(self) -> None:
        """Start measuring CPU time, unless it is already being measured."""
        if self._began_s is None:
            self._began_s = time.process_time()

    @property
    def _used_s(self) -> float:
        return time.process_time() - (self._began_s or 0.0)

    def _check(self) -> None:
        self.start()
        if self._used_s > self._spec.limit_s:
            self._end(None)
        self._executions += 1

    def _judge(self, error: Exception) -> None:
        from hypothesis.errors import HypothesisException

        if isinstance(error, HypothesisException):
            raise error
        if self.case.is_bug(error):
            self._end(self._used_s)
        self._others += 1

    def _end(self, found_s: float | None) -> None:
        """Write the result atomically and exit the process immediately."""
        if found_s is not None and found_s > self._spec.limit_s:
            found_s = None
        result = {"found_s": found_s, "executions": self._executions, "others": self._others}
        path = pathlib.Path(self._spec.folder) / RESULT
        draft = path.with_suffix(".draft")
        draft.write_text(json.dumps(result), encoding="utf-8")
        draft.replace(path)
        os._exit(0)


def _make_tables() -> None:
    """Build Hypothesis's Unicode tables before timing starts, as if Hypothesis had run before.

    Building them takes seconds, so they are stored in the workers' cache. Hypothesis's other files
    stay in this run's folder.
    """
    kept = code_cache.folder()
    set_hypothesis_home_dir(None if kept is None else kept / "hypothesis")
    st.text().validate()
    set_hypothesis_home_dir(None)
