"""Calls to a real child process: restarts, limits, objects and the clock."""

import os
import sys
import time

import psutil
import pytest

from fuzzfarm.targets.kit.timeline import BEGIN_S, Timeline
from fuzzfarm.targets.kv.subjects.program import INTERFACES
from fuzzfarm.targets.scheduler.subjects import program as scheduler_program
from fuzzfarm.targets.support import effort
from fuzzfarm.targets.toolkit.program import connection
from fuzzfarm.targets.toolkit.program.calling import Program
from fuzzfarm.targets.toolkit.program.known_stacks import INTERVAL, KnownStacks
from fuzzfarm.targets.toolkit.program.outcomes import Cause, InputError, ProgramCrash, ProgramError
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings
from fuzzfarm.targets.toolkit.program.stand_ins import Remote
from fuzzfarm.targets.toolkit.program.wire import Request

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="programs need Linux")

SCRIPT = """import os, sys, time
requests = open(os.environ["FUZZFARM_REQUESTS"])
replies = open(os.environ["FUZZFARM_REPLIES"], "w", buffering=1)
print("fuzzfarm 2 python store.new store.get store.set store.delete", *sys.argv[1:], file=replies)
for line in requests:
    operation, now, *words = line.split()
    print("ok 0", flush=True)
    key = bytes.fromhex(words[-1][1:]) if operation == "store.get" else b""
    if key == b"exit":
        sys.exit("the last words")
    if key == b"sleep":
        time.sleep(1000)
    if key == b"nap":
        time.sleep(0.01)
    answers = {b"twice": "ok 1\\nok 2", b"no": "reject s6e6f", b"unfilled": "error s6869"}
    print(answers.get(key, f"ok [ {os.getpid()} {now} {words[0]} {len(key)} ]"), file=replies)
"""


@pytest.fixture
def started(tmp_path):
    (tmp_path / "store.py").write_text(SCRIPT)
    made = []

    def start(*words, command=(sys.executable, "-I", "-S", "store.py"), **keys):
        made.append(Program(ProgramSettings(str(tmp_path), (*command, *words), name="a", **keys)))
        return made[-1]

    yield start
    for program in made:
        program.close()


def get(program, key):
    return program.call(Request("store.get", 5, (key,), 0))


def store_of(program):
    return Remote(program, INTERFACES[0]).stand_in


@pytest.mark.parametrize(
    ("listed", "missing"),
    [
        ("scheduler.add_once", "scheduler.run_due or scheduler.runs"),
        ("scheduler.runs", "scheduler.add or scheduler.add_interval or scheduler.add_once"),
    ],
)
def test_a_scheduler_has_to_list_one_of_each_group_of_alternatives(started, listed, missing):
    program = started("scheduler.new", "scheduler.remove", listed)
    remote = Remote(program, scheduler_program.INTERFACES[0])
    with pytest.raises(ProgramError, match=f"program:a does not list {missing}: add one of them"):
        _ = remote.stand_in


def test_one_process_answers_all_calls_and_ends_with_its_owner(started):
    program = started()
    pid, time_ms, _, _ = get(program, "a")
    assert (get(program, "b" * 300_000), time_ms) == ([pid, 5, 0, 300_000], 5)
    program.close()
    assert not psutil.pid_exists(pid)


def test_a_death_has_its_output_and_the_next_call_restarts_the_program(started):
    program = started()
    pid, *_ = get(program, "a")
    with pytest.raises(ProgramCrash) as raised:
        get(program, "exit")
    crash = raised.value
    assert (crash.cause, crash.code, crash.outputs) == (Cause.DIED, 1, ["the last words\n"])
    assert get(program, "a")[0] != pid


def test_a_call_that_sleeps_is_a_hang(started):
    program = started(call_seconds=0.1)
    with pytest.raises(ProgramCrash) as raised:
        get(program, "sleep")
    assert raised.value.cause is Cause.HANG
    assert get(program, "a")


def test_a_wrapper_may_start_the_program(started):
    program = started(command=("sh", "-c", f"{sys.executable} store.py; exit $?"))
    pid, *_ = get(program, "a")
    with pytest.raises(ProgramCrash):
        get(program, "exit")
    assert not psutil.pid_exists(pid)


@pytest.mark.parametrize("key", ["no", "\udcff"])
def test_a_rejection_and_a_text_that_cannot_be_sent_are_no_crash(started, key):
    with pytest.raises(InputError):
        get(started(), key)


@pytest.mark.parametrize(("key", "message"), [("twice", "more lines"), ("unfilled", "get: hi")])
def test_a_mistake_ends_all_further_calls(started, key, message):
    program = started()
    for sent in (key, "a"):
        with pytest.raises(ProgramError, match=message):
            get(program, sent)


@pytest.mark.parametrize(
    ("command", "message"),
    [
        (("./missing",), "No such file or directory"),
        (("true",), "ended with exit code 0 before it had listed its operations"),
        (("sh", "-c", "echo no library >&2; exit 1"), "no library"),
        (("sh", "-c", "echo hello > $FUZZFARM_REPLIES"), "first line is 'hello'"),
    ],
)
def test_a_failed_start_names_its_cause(started, command, message):
    with pytest.raises(ProgramError, match=message):
        get(started(command=command), "a")


def test_a_fork_has_a_program_of_its_own(started):
    program = started()
    pid, *_ = get(program, "a")
    if (fork := os.fork()) == 0:
        os._exit(int(get(program, "a")[0] == pid))
    assert os.waitpid(fork, 0)[1] == 0
    assert get(program, "a")[0] == pid


def test_objects_have_numbers_that_are_used_again_and_only_the_listed_methods(started):
    store = store_of(started())
    first, second = store(), store()
    assert [each.get("a")[2] for each in (first, second)] == [0, 1]
    first.close()
    assert store().get("a")[2] == 0
    assert not hasattr(store, "expire")


def test_an_object_does_not_outlive_a_crash(started):
    store = store_of(started())
    first, second = store(), store()
    with pytest.raises(ProgramCrash) as raised:
        first.get("exit")
    assert [it.request.operation for it in raised.value.exchanges] == ["store.new", "store.get"]
    assert store().get("a")
    with pytest.raises(ProgramCrash):
        second.get("a")


@pytest.mark.parametrize(("words", "processes"), [((), 1), (("forward-only",), 2)])
def test_requests_have_the_virtual_time_and_a_forward_clock_is_restarted(started, words, processes):
    store, answers = store_of(started(*words)), []
    for _ in range(2):
        with Timeline() as timeline:
            instance = store()
            timeline.wait(1.5)
            answers.append(instance.get("a"))
    assert {answer[1] for answer in answers} == {1000 * BEGIN_S + 1500}
    assert len({answer[0] for answer in answers}) == processes


def test_a_forward_clock_does_not_run_on_to_a_later_test_case(started):
    store, pids = store_of(started("forward-only")), set()
    for begin_s in (BEGIN_S, BEGIN_S + 10**8):
        with Timeline(begin_s=begin_s):
            pids.add(store().get("a")[0])
    assert len(pids) == 2


def test_the_time_of_a_call_counts_as_effort_of_the_search(started, monkeypatch):
    monkeypatch.setattr(time, "process_time", lambda: 0.0)
    clock = effort.Clock()
    monkeypatch.setattr(connection, "clock", clock)
    get(started(), "nap")
    assert clock.now_s() >= 0.01


def test_a_known_stack_stands_only_for_its_own_place_and_is_taken_again_at_times():
    def panic(line, index):
        return (
            f"thread 'main' panicked at a.rs:{line}:1:\nindex out of bounds: the index is {index}"
        )

    stacks = KnownStacks()
    stacks.add(101, panic(1, 7), "full")
    assert stacks.full_report(101, panic(2, 7)) is None
    reports = [stacks.full_report(101, panic(1, index)) for index in range(INTERVAL)]
    assert reports == ["full"] * (INTERVAL - 1) + [None]
