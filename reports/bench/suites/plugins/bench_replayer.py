"""A pytest plugin that replays test cases on the unchanged library, and with single faults.

`SUITE_BENCH` names a JSON file with the task. Each replay runs in a fork, where the faults replace
the code of their functions. A test case that does not reach a fault is not replayed with it.
"""

from __future__ import annotations

import collections
import contextlib
import gc
import importlib
import itertools
import json
import os
import pathlib
import resource
import signal
import sys
import tempfile
import types
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

import hypothesis.core
import pytest
from hypothesis import HealthCheck, errors, settings
from hypothesis.database import choices_from_bytes
from hypothesis.internal.conjecture.data import ConjectureData

HANG_S: Final = 2.0
"""The CPU seconds after which a replay fails."""
MEMORY_BYTES: Final = 2 << 30
PER_FUNCTION: Final = 3
"""The most faults in one function, where they are likeliest to mask each other."""
SAMPLE: Final = 5
"""The number of test cases that a deep fault passes alone. It passes the others in a group."""

Fault = dict[str, Any]
"""The fields of `mutations.Fault`."""
Line = tuple[str, int]

_core: Any = hypothesis.core


def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Start before the library is imported."""
    task = json.loads(pathlib.Path(os.environ["SUITE_BENCH"]).read_bytes())
    early_config.pluginmanager.register(Replayer(task))


class Replayer:
    """The task's test cases, which are known by their index, and the lines that they execute."""

    def __init__(self, task: dict[str, Any]) -> None:
        self._task = task
        self._examples: list[tuple[str, str]] = task["examples"]
        self._root = pathlib.Path(__file__).parent
        self._files = {str(self._root / fault["file"]): fault["file"] for fault in task["faults"]}
        self._items: dict[str, pytest.Item] = {}
        self._lines: set[Line] = set()
        """The lines executed by imports, or in a fork by the current test case."""
        self._reaching: dict[Line, set[int]] = collections.defaultdict(set)
        """The test cases that execute each line and pass on the unchanged library."""
        self._functions: list[types.FunctionType] = []
        sys.settrace(self._trace)

    def _trace(self, frame: types.FrameType, event: str, _argument: object) -> Any:
        file = self._files.get(frame.f_code.co_filename)
        if file is None:
            return None
        if event == "line":
            self._lines.add((file, frame.f_lineno))
        return self._trace

    def pytest_sessionstart(self) -> None:
        """Keep the verdicts independent of the machine's load."""
        checks = list(HealthCheck)
        settings.register_profile("bench", settings(), deadline=None, suppress_health_check=checks)
        settings.load_profile("bench")

    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        """Carry out the task and write its answer."""
        if session.testsfailed:
            return None
        self._items = {item.nodeid: item for item in session.items}
        for test in self._items:  # otherwise each fork would validate the strategies again
            self._enter(test, lambda _: None)
        self._replay_unchanged()
        for file in sorted({file for file, _ in self._reaching}):
            name = file.removesuffix(".py").removesuffix("/__init__")
            importlib.import_module(name.replace("/", "."))
        sys.settrace(None)
        self._functions = [
            value
            for value in gc.get_objects()
            if type(value) is types.FunctionType and value.__code__.co_filename in self._files
        ]
        gc.freeze()
        answer = self._screen() if "wanted" in self._task else self._attribute()
        pathlib.Path(self._task["answer"]).write_text(json.dumps(answer), encoding="utf-8")
        return True

    def _replay_unchanged(self) -> None:
        left = list(range(len(self._examples)))
        while left:
            outcomes = self._replay(left, [])
            for index, lines in zip(left, outcomes, strict=False):
                for file, line in lines or ():
                    self._reaching[file, line].add(index)
            left = left[len(outcomes) + 1 :]  # the next one has killed the fork

    def _attribute(self) -> dict[str, Any]:
        """Return the first test case that fails with each fault alone, or None."""
        faults = self._task["faults"]
        return {"first": [self._first_failure(self._cases(fault), [fault]) for fault in faults]}

    def _screen(self) -> dict[str, Any]:
        """Return the first faults that pass the required test cases, alone and together."""
        wanted, is_deep = self._task["wanted"], self._task["is_deep"]
        survivors: list[Fault] = []
        tried = 0
        for fault in self._task["faults"]:
            if len(survivors) == (2 * wanted if is_deep else wanted):
                break
            # A fork cannot repeat an import with the fault.
            is_imported = not self._lines.isdisjoint(_statement(fault))
            if is_imported or not self._cases(fault) or not _has_room(fault, survivors):
                continue
            tried += 1
            cases = self._required([fault])
            if is_deep:
                cases = cases[:: -max(len(cases) // SAMPLE, 1)][:SAMPLE]
            if self._first_failure(cases, [fault]) is None:
                survivors.append(fault)
        if is_deep:
            self._drop_failing(survivors, resumes=True)
            del survivors[wanted:]
        while self._drop_failing(survivors, resumes=is_deep) and is_deep:
            pass  # a dropped fault may have masked another in an earlier test case
        return {"tried": tried, "faults": survivors}

    def _drop_failing(self, faults: list[Fault], *, resumes: bool) -> bool:
        """Remove a fault for each failure of the group, and return whether there was any.

        With `resumes`, continue at the failing test case instead of the first.
        """
        before, start = len(faults), 0
        while (failing := self._first_failure(self._required(faults, start), faults)) is not None:
            low, high = 0, len(faults)  # the first `low` faults pass, and the first `high` fail
            while high - low > 1:
                count = (low + high) // 2 if resumes else low + 1
                low, high = (
                    (count, high) if self._replay([failing], faults[:count]) else (low, count)
                )
            del faults[low]
            start = failing if resumes else 0
        return len(faults) < before

    def _cases(self, fault: Fault) -> list[int]:
        reaching = (self._reaching.get(line, ()) for line in _statement(fault))
        return sorted(set(itertools.chain.from_iterable(reaching)))

    def _required(self, faults: Sequence[Fault], start: int = 0) -> list[int]:
        indexes = {index for fault in faults for index in self._cases(fault)}
        return sorted(index for index in indexes if start <= index < self._task["must_pass"])

    def _first_failure(self, indexes: Sequence[int], faults: Sequence[Fault]) -> int | None:
        if not indexes:
            return None
        passed = len(self._replay(indexes, faults))
        return indexes[passed] if passed < len(indexes) else None

    def _replay(self, indexes: Sequence[int], faults: Sequence[Fault]) -> list[list[Line] | None]:
        """Run test cases in a fork, and return the traced lines of each, or None if it failed.

        The list ends before a test case that kills the fork, and with faults before any failure.
        """
        with tempfile.TemporaryFile("w+", encoding="utf-8", buffering=1) as outcomes:
            if pid := os.fork():
                os.waitpid(pid, 0)
                outcomes.seek(0)
                return [json.loads(line) for line in outcomes]
            waiting: collections.deque[int] = collections.deque()

            def run(state: Any) -> None:
                while waiting:
                    self._lines.clear()
                    passes = _passes(state, self._examples[waiting.popleft()][1])
                    if faults and not passes:
                        os._exit(0)
                    outcomes.write(json.dumps(list(self._lines) if passes else None) + "\n")

            try:
                with contextlib.suppress(ValueError):  # the limit is already lower
                    resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES))
                self._inject(faults)
                for test, group in itertools.groupby(indexes, lambda at: self._examples[at][0]):
                    waiting.extend(group)
                    signal.setitimer(signal.ITIMER_VIRTUAL, HANG_S)
                    self._enter(test, run)
                    if waiting:  # a fixture or an explicit example has failed
                        break
            finally:
                os._exit(0)

    def _enter(self, test: str, run: Callable[[Any], None]) -> None:
        """Run a test with its fixtures, and with `run` in place of Hypothesis's engine."""
        _core.StateForActualGivenExecution.run_engine = run
        item = self._items[test]
        item.ihook.pytest_runtest_protocol(item=item, nextitem=None)

    def _inject(self, faults: Sequence[Fault]) -> None:
        for file in {fault["file"] for fault in faults}:
            path = self._root / file
            lines = path.read_text(encoding="utf-8").split("\n")
            for fault in faults:
                if fault["file"] == file:
                    lines[fault["line"] - 1] = fault["new"]
            module = compile("\n".join(lines), str(path), "exec", dont_inherit=True)
            codes = {_key(code): code for code in _nested(module) if code.co_name != "<lambda>"}
            for function in self._functions:
                function.__code__ = codes.get(_key(function.__code__), function.__code__)


def _passes(state: Any, choices: str) -> bool:
    """Run a test case. One that draws as it runs may be out of choices after its former failure."""
    data = ConjectureData.for_choices(choices_from_bytes(bytes.fromhex(choices)) or ())
    signal.setitimer(signal.ITIMER_VIRTUAL, HANG_S)
    try:
        state.execute_once(data)
    except (errors.StopTest, errors.UnsatisfiedAssumption):
        return True
    except _core.skip_exceptions_to_reraise():
        return True
    except _core.failure_exceptions_to_catch():
        return False
    return True


def _statement(fault: Fault) -> set[Line]:
    return {(fault["file"], line) for line in range(fault["first_line"], fault["last_line"] + 1)}


def _has_room(fault: Fault, others: Sequence[Fault]) -> bool:
    """Return whether the fault's statement is unchanged, and its function has few faults."""
    function = (fault["file"], fault["function"])
    near = [other for other in others if (other["file"], other["function"]) == function]
    is_taken = any(_statement(other) & _statement(fault) for other in near)
    return len(near) < PER_FUNCTION and not is_taken


def _key(code: types.CodeType) -> tuple[str, str, int]:
    return code.co_filename, code.co_qualname, code.co_firstlineno


def _nested(code: types.CodeType) -> Iterator[types.CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield constant
            yield from _nested(constant)
