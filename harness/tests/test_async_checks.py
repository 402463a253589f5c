"""Asynchronous checks, adapters and rules are awaited by every command; generators are rejected."""

from __future__ import annotations

import json
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.tests.lean import FEW_PLUGINS

TARGET = '''"""A queue that is served by a background task."""
from fuzzfarm.targets.toolkit.kinds import Fuzz, Machine, Property, Subject, Suite, Target

ME = "mine.queue.checks"
TARGET = Target(
    subjects={"own": Subject(f"{ME}:adapter", "a queue", instrument=("mine.queue.code",))},
    checks={
        "read": Fuzz(f"{ME}:read", "bytes", timeout_s=0.2, max_size_bytes=8),
        "value": Property(f"{ME}:numbers", f"{ME}:value", "values"),
        "steps": Machine(f"{ME}:machine", "steps", steps=4),
        "scene": Suite(f"{ME}:scene", ("first",), "a scenario", retries=0),
        "lazy": Fuzz(f"{ME}:lazy", "a generator"),
    },
)
'''
CODE = """
import asyncio

class Queue:
    def __init__(self):
        self.requests = asyncio.Queue()
        self.server = asyncio.create_task(self.serve())

    async def serve(self):
        while True:
            (await self.requests.get()).set_result(None)

    async def ask(self):
        answer = asyncio.get_running_loop().create_future()
        self.requests.put_nowait(answer)
        await answer

    async def read(self, data):
        await self.ask()
        if data.startswith(b"!"):
            raise KeyError("no such reader")
        while data == b"spinning":
            pass

    async def count(self, number):
        await self.ask()
        raise OverflowError("cannot count")

    async def push(self):
        await self.ask()
        raise BufferError("cannot push")

    async def play(self):
        await self.ask()
        raise EOFError("cannot play")
"""
CHECKS = """
import functools
from mine.queue.code import Queue

async def adapter():
    return Queue()

def plainly(function):
    return lambda data, subject: function(data, subject)

@plainly
async def read(data, subject):
    await subject.read(data)

def numbers():
    from hypothesis import strategies
    return strategies.booleans()

class Value:
    async def __call__(self, number, subject):
        await subject.count(number)

value = Value()

async def play(extra, data, subject):
    await subject.play()

scene = functools.partial(play, None)

def machine(subject):
    from hypothesis.stateful import RuleBasedStateMachine, rule

    class Steps(RuleBasedStateMachine):
        @rule()
        async def push(self):
            await subject.push()

    return Steps

async def lazy(data, subject):
    yield
"""


@pytest.fixture
def farm(tmp_path: pathlib.Path) -> Farm:
    """Return a project whose target is asynchronous throughout."""
    folder = tmp_path / "project" / "mine" / "queue"
    (folder / "corpus" / "seeds").mkdir(parents=True)
    (folder.parent / "__init__.py").write_text("")
    (folder.parent.parent / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["mine"]\n')
    for name, text in (("__init__", TARGET), ("code", CODE), ("checks", CHECKS)):
        (folder / f"{name}.py").write_text(text)
    (folder / "corpus" / "seeds" / "wrong").write_bytes(b"!abc")
    return Farm(tmp_path / "home", folder.parent.parent)


@pytest.mark.nightly
def test_each_kind_of_check_is_awaited_and_its_failure_is_confirmed(farm: Farm) -> None:
    """The adapter's background task answers in every fork, also after a hang."""
    (farm.project / "mine/queue/corpus/seeds/hang").write_bytes(b"spinning")
    names = [f"queue:{name}" for name in ("read", "value", "steps", "scene")]
    done = farm.fuzz("run", *names, "--executions", "8", "--jobs", "1")
    assert done.code == 1, done.stdout + done.stderr
    found = {record["title"].partition(":")[0]: record["state"] for record in farm.crashes.values()}
    assert found == {
        "KeyError in mine.queue.code.Queue.read": "confirmed",
        "hang in mine.queue.code.Queue.read": "confirmed",
        "OverflowError in mine.queue.code.Queue.count": "confirmed",
        "BufferError in mine.queue.code.Queue.push": "confirmed",
        "EOFError in mine.queue.code.Queue.play": "confirmed",
    }


@pytest.mark.nightly
def test_a_crash_is_minimized_exported_and_covered(farm: Farm, tmp_path: pathlib.Path) -> None:
    """The exported test fails with the subject's error."""
    farm.fuzz("run", "queue:read", "--executions", "3", "--jobs", "1")
    (crash,) = farm.crashes
    assert farm.triage("minimize", crash).code == 0
    assert (farm.home / "crashes" / crash / "input").read_bytes() == b"!"
    exported = farm.triage("export", "--format", "pytest", crash)
    (tmp_path / "test_exported.py").write_text(exported.stdout)
    command = [sys.executable, "-m", "pytest", "-q", tmp_path / "test_exported.py"]
    ran = subprocess.run(
        command, cwd=farm.project, env=FEW_PLUGINS, capture_output=True, text=True, check=False
    )
    assert "KeyError: 'no such reader'" in ran.stdout, ran.stdout + exported.stderr
    total = json.loads(farm.fuzz("coverage", "queue:read", "--json").stdout)["total"]
    assert total["branches"] > 0


@pytest.mark.integration
def test_a_generator_is_rejected_in_one_line(farm: Farm) -> None:
    """Its body would never run, so the run would pass without testing anything."""
    done = farm.fuzz("run", "queue:lazy", "--executions", "3", "--jobs", "1")
    assert done.code == 2
    assert (
        "checks:lazy returns a generator, whose code would never run" in done.stdout + done.stderr
    )
    assert not farm.crashes


@pytest.mark.integration
@pytest.mark.core
def test_the_contract_sees_what_asynchronous_checks_raise(farm: Farm) -> None:
    """It reports the failing seed, property and machine, and the generator."""
    program = (
        "from fuzzfarm.targets.discovery import contract, registry\n"
        "print(*contract.problems(registry.discover().found['queue']), sep='\\n')"
    )
    command = [sys.executable, "-c", program]
    ran = subprocess.run(command, cwd=farm.project, capture_output=True, text=True, check=True)
    expected = ("KeyError", "OverflowError", "BufferError", "returns a generator")
    problems = ran.stdout.splitlines()
    assert all(text in line for text, line in zip(expected, problems, strict=True)), problems
