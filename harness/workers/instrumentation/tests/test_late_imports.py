"""A module that is imported during an execution is covered, and its import time is not a hang."""

from __future__ import annotations

import json
import pathlib

import pytest

from fuzzfarm.harness.tests.instrumented import python, target, titles, write

LAZY = """
    def read(data):
        from toy import formats
        return formats.read(data)
"""
WORDS = """
    TABLE = {b"OPENSESAME": 1}
    def read(data):
        if TABLE.get(data[:10]):
            raise KeyError("word")
"""


@pytest.mark.integration
def test_libfuzzer_gets_its_words_and_branches(tmp_path: pathlib.Path) -> None:
    """Nothing at all is instrumented when libFuzzer starts."""
    steps = """
    def steps(data):
        if data[:1] == b"a":
            if data[1:2] == b"7":
                if data[2:3] == b"~":
                    raise ValueError("steps")
    """
    formats = f"{WORDS}        steps(data)\n{steps}"
    files = {**target(("toy.formats",)), "toy/__init__.py": LAZY, "toy/formats.py": formats}
    farm = write(tmp_path, files)
    farm.hunt("run", "toy", "--jobs", "1", "--executions", "1000000", crashes=2)
    assert titles(farm) == [
        "KeyError in toy.formats.read: 'word'",
        "ValueError in toy.formats.steps: steps",
    ]


@pytest.mark.integration
def test_a_suite_gets_its_words(tmp_path: pathlib.Path) -> None:
    tests = """
        import toy
        from hypothesis import given, strategies as st

        @given(st.binary())
        def test_read(data):
            toy.read(data)
    """
    # Hypothesis itself collects the constants of local modules, but cannot know this one.
    formats = WORDS.replace('b"OPENSESAME"', 'b"EMASESNEPO"[::-1]')
    files = {"toy/__init__.py": LAZY, "toy/formats.py": formats, "test_toy.py": tests}
    farm = write(tmp_path, {"pyproject.toml": "", **files})
    farm.hunt("run", "--pytest", "test_toy.py", "--jobs", "1", "--executions", "5000", crashes=1)
    assert titles(farm) == ["KeyError in toy.formats.read: 'word'"]


@pytest.mark.integration
@pytest.mark.parametrize(
    "delay",
    [
        "while time.process_time() < began + 0.8: pass",
        # Longer than the supervisor's limits for silence.
        pytest.param("threading.Event().wait(8)", marks=pytest.mark.nightly),
        pytest.param(
            "any(n < 0 for n in range(10**7)), sum(range(4 * 10**8))", marks=pytest.mark.nightly
        ),
    ],
)
def test_a_slow_import_is_no_hang_in_a_worker_or_a_replay(
    tmp_path: pathlib.Path, delay: str
) -> None:
    formats = f"""
        import threading, time
        began = time.process_time()
        {delay}
        def read(data):
            raise KeyError("imported")
    """
    files = {**target(timeout_s=0.1), "toy/__init__.py": LAZY, "toy/formats.py": formats}
    farm = write(tmp_path, files)
    farm.fuzz("run", "toy", "--jobs", "1", "--executions", "3")
    assert titles(farm) == ["KeyError in toy.formats.read: 'imported'"]
    assert farm.said("WorkerDied") == []


@pytest.mark.integration
def test_the_top_level_of_a_late_module_is_no_coverage(tmp_path: pathlib.Path) -> None:
    formats = "def read(data): return data\nfor number in range(3): number > 1 and read(number)"
    farm = write(tmp_path, {"toy/__init__.py": LAZY, "toy/formats.py": formats})
    script = """
        from fuzzfarm.harness.workers.instrumentation import import_hook as instrument, late_imports
        from fuzzfarm.harness.workers import lifecycle as life
        from fuzzfarm.harness.engines.choices.feedback import Feedback
        instrument.install(["toy"], hooks=life.hooks())
        import toy
        late_imports.begin(lambda: None)
        feedback, seen = Feedback(), []
        feedback.install()
        for _ in range(2):
            feedback.begin()
            toy.read(b"")
            seen.append(sorted(feedback.branches()))
        print(seen)
    """
    first, second = json.loads(python(script, farm.project))
    assert first == second != []


@pytest.mark.integration
@pytest.mark.core
def test_an_endless_import_is_a_hang_and_leaves_no_half_of_a_package(
    tmp_path: pathlib.Path,
) -> None:
    package = "import os, toy.part\nwhile 'ENDLESS' in os.environ: pass"
    farm = write(tmp_path, {"toy/__init__.py": package, "toy/part.py": "ANSWER = 42"})
    script = """
        import os
        from fuzzfarm.harness.workers.timing import import_time as patience
        from fuzzfarm.harness.workers.timing.watchdog import Watchdog
        from fuzzfarm.targets.toolkit.oracles import Hang
        patience.LOADING_S = 0.1

        def execute():
            import toy
            return toy.part.ANSWER

        os.environ["ENDLESS"] = "1"
        Watchdog(0.05, lambda: 1, execute.__code__, lambda: None).start()
        try:
            execute()
        except Hang:
            del os.environ["ENDLESS"]
            print(execute(), flush=True)
        os._exit(0)
    """
    assert python(script, farm.project) == "42\n"
