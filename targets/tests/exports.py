"""Runs exported tests under a real pytest three times: on the bug, its fix, and a broken fix.

    bugs = [exports.Bug(name, findings.source_of(found), [module], exports.planted(name))]
    assert exports.wrong_verdicts(tmp_path, bugs) == []

All bugs share the three processes, so pass many at once. The broken fix is the correct one, except
that one call raises by accident. It is tried for each of the last lines of the test that call the
code, because an accident in any of them is a crash in a replay.

This module is also the plugin of those processes.
"""

import dis
import json
import os
import pathlib
import pickle
import subprocess
import sys
import threading
from typing import NamedTuple

import pytest

MOST_ACCIDENTS = 6
SEPARATE = object()
"""The mark of a fault that the caller finds in another way."""
_PLAN = "plan.pickle"
_RESULTS = "results.json"


class Bug(NamedTuple):
    name: str
    source: str
    """The exported test."""
    modules: list
    """The names of the modules or packages under test."""
    injecting: dict = {}  # noqa: RUF012 - it is never changed
    """The values that switch the bug on, by the dotted name of an attribute or by `$VARIABLE`."""
    fixing: dict = {}  # noqa: RUF012
    """The values that the fix needs."""
    fixed_source: str = ""
    """The test with the import of the fixed code, if that has another name."""


def planted(fault):
    """Return the values that inject a fault into a reference."""
    return {"fuzzfarm.targets.toolkit.faults._planted": fault}


def of_functions(target, module, samples, executions=800):
    """Return the bugs of sample functions, given as their names, those of fixes, and declarations.

    A search without the declarations must miss the bug, so that none is listed without need.
    """
    from fuzzfarm.targets.tests import findings

    bugs = []
    for broken, fixed, declarations in samples:
        code = getattr(module, broken)
        if declarations:
            assert findings.first(target, code, "", executions=50) is None, broken
        found = findings.first(target, code, declarations, executions)
        assert found is not None, broken
        assert found.test is not None, (broken, found)
        sources = (findings.source_of(found, names) for names in (None, (broken, fixed)))
        bugs.append(Bug(broken, next(sources), [module.__name__], fixed_source=next(sources)))
    return bugs


def of_faults(target, code, needs, executions=800):
    """Return the bugs that a target injects into a function around its reference.

    `needs` has the declarations without which a fault is not found.
    """
    from fuzzfarm.targets.tests import findings
    from fuzzfarm.targets.toolkit import faults
    from fuzzfarm.targets.toolkit.references import load

    bugs = []
    for name in load(f"fuzzfarm.targets.{target}:TARGET").faults:
        if needs.get(name) is SEPARATE:
            continue
        with faults.planted(name):
            if name in needs:
                assert findings.first(target, code, "", executions=50) is None, name
            found = findings.first(target, code, needs.get(name, ""), executions)
        assert found is not None, name
        assert found.test is not None, (name, found)
        bugs.append(Bug(name, findings.source_of(found), [code.__module__], planted(name)))
    return bugs


def wrong_verdicts(folder, bugs):
    """Return a description of each run in which a test has given the wrong verdict."""
    wrong = []
    on_bug = _run(folder / "bug", [(bug.source, bug.modules, bug.injecting, None) for bug in bugs])
    fixes = [(bug.fixed_source or bug.source, bug.modules, bug.fixing) for bug in bugs]
    on_fix = _run(folder / "fix", [(*fix, None) for fix in fixes])
    accidents = []
    for bug, fix, before, after in zip(bugs, fixes, on_bug, on_fix, strict=True):
        if not before["error"]:
            wrong.append(f"{bug.name}: the test passes on the bug\n{bug.source}")
        if after["error"]:
            wrong.append(f"{bug.name}: {after['error']} after the fix\n{bug.source}")
        elif not after["calls"]:
            wrong.append(f"{bug.name}: the test never calls {bug.modules}\n{bug.source}")
        else:
            accidents += [(bug, (*fix, call)) for call in after["calls"][-MOST_ACCIDENTS:]]
    on_accident = _run(folder / "accident", [plan for _, plan in accidents])
    for (bug, (*_, call)), result in zip(accidents, on_accident, strict=True):
        if result["has_raised"] and not result["error"]:
            wrong.append(f"{bug.name}: the test passes with an accident in {call}\n{bug.source}")
    return wrong


def _run(folder, plans):
    if not plans:
        return []
    folder.mkdir(parents=True)
    for number, (source, *_) in enumerate(plans):
        (folder / f"test_{number}.py").write_text(source)
    (folder / _PLAN).write_bytes(pickle.dumps(plans))
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "--tb=no", "-p", "no:cacheprovider", "-p", __name__],
        cwd=folder,
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
        timeout=900,
    )
    assert done.returncode in (0, 1), done.stdout + done.stderr
    results = json.loads((folder / _RESULTS).read_text())
    # pytest must collect nothing but the one test of each file.
    assert sorted(number for number, _ in results) == [*range(len(plans))], done.stdout
    return [result for _, result in sorted(results, key=lambda pair: pair[0])]


class _Watcher:
    """Notes the first call into the code from each line of a test, and lets one of them raise."""

    def __init__(self, file, modules, accident):
        self._file = file
        self._prefixes = tuple(f"{name}." for name in modules)
        self._accident = accident
        self.calls = []
        self.has_raised = False

    def __call__(self, frame, event, _argument):
        if event != "call" or not self._is_own(frame) or frame.f_code.co_name == "__del__":
            return
        # A coroutine that is cancelled goes on at another instruction than RESUME.
        opcode, argument = frame.f_code.co_code[frame.f_lasti : frame.f_lasti + 2]
        is_resumed = opcode != dis.opmap["RESUME"] or argument & 3
        caller = frame.f_back
        while caller and caller.f_code.co_filename != self._file:
            if self._is_own(caller):
                return
            caller = caller.f_back
        if is_resumed or caller is None:
            return
        call = f"{frame.f_code.co_name}, from line {caller.f_lineno}"
        if call not in self.calls:
            self.calls.append(call)
        if call == self._accident and not self.has_raised:
            self.has_raised = True
            _ = 1 / 0

    def _is_own(self, frame):
        return f"{frame.f_globals.get('__name__')}.".startswith(self._prefixes)


_results = []


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    number = int(item.path.stem.removeprefix("test_"))
    _, modules, values, accident = pickle.loads(pathlib.Path(_PLAN).read_bytes())[number]
    watcher = _Watcher(str(item.path), modules, accident)
    error = ""
    with pytest.MonkeyPatch.context() as patching:
        for name, value in values.items():
            if name.startswith("$"):
                patching.setenv(name[1:], value)
            else:
                patching.setattr(name, value)
        if item.path.parent.name != "bug":  # watching is slow, and a bug may be too
            threading.setprofile(watcher)
            sys.setprofile(watcher)
        try:
            return (yield)
        except BaseException as failure:
            error = f"{type(failure).__name__}: {failure}"[:300]
            raise
        finally:
            sys.setprofile(None)
            threading.setprofile(None)
            found = {"error": error, "calls": watcher.calls, "has_raised": watcher.has_raised}
            _results.append((number, found))


def pytest_sessionfinish():
    pathlib.Path(_RESULTS).write_text(json.dumps(_results))
