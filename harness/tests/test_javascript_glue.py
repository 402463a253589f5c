"""The glue for JavaScript in a real Node.js: its virtual time, and its verdict on errors."""

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.targets.toolkit.program import calling, settings
from fuzzfarm.targets.toolkit.program.outcomes import InputError, ProgramCrash
from fuzzfarm.targets.toolkit.program.wire import Request

pytestmark = pytest.mark.integration

LIBRARY = """import { setTimeout as imported } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

class LimitError extends RangeError {}
let ticks = 0;
setInterval(() => ticks++, 1000);
const notes = [];
const note = () => notes.push(Date.now());
let timer;

const ACTIONS = {
  notes: () => notes.splice(0),
  ticks: () => ticks,
  clocks: () => [new Date(), performance.now(), process.hrtime(), process.hrtime.bigint()],
  timeout: () => void (timer = setTimeout(note, 500)),
  refresh: () => void timer.refresh(),
  imported: () => void imported(note, 500),
  promises: () => void sleep(200).then(() => promisify(setTimeout)(300)).then(note),
  cleared: () => clearTimeout(Number(setTimeout(note, 500))),
  overflow: () => void setTimeout(note, 2 ** 31),
  deferred: () => void setImmediate(note),
  waiting: () => sleep(500).then(note),
  plain: () => { throw new Error("no"); },
  deliberate: () => { throw new TypeError("no\\n    at all"); },
  subclass: () => { throw new LimitError("no"); },
  property: () => null.length,
  length: () => new Array(-1),
  bounds: () => Buffer.alloc(1).readInt32BE(),
};

export class Store {
  get = (key) => ACTIONS[key]();
}
"""


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    farm = programs.project_of(tmp_path_factory.mktemp("glue"), programs.KV_IN_JAVASCRIPT)
    (farm.project / "index.mjs").write_text(LIBRARY)
    return farm.project


@pytest.fixture
def program(project):
    started = calling.Program(settings.read({"command": ["node", "fuzz/fuzz_kv.mjs"]}, project, ""))
    started.call(Request("store.new", 1000, (), 0))
    yield started
    started.close()


def act(program, action, time_ms=1000):
    return program.call(Request("store.get", time_ms, (action,), 0))


def test_each_clock_has_the_time_of_the_request(program):
    assert act(program, "clocks", 2500) == [2500, 2500, [2, 500_000_000], 2_500_000_000]


@pytest.mark.parametrize(
    ("action", "times_ms"),
    [
        ("timeout", [1500]),
        ("imported", [1500]),
        ("promises", [1500]),
        ("waiting", [1500]),
        ("cleared", []),
        ("overflow", [1001]),
        ("deferred", [1000]),
    ],
)
def test_a_timer_runs_at_its_virtual_time(program, action, times_ms):
    act(program, action)
    assert act(program, "notes", 9000) == times_ms


def test_a_timer_can_be_refreshed(program):
    act(program, "timeout")
    act(program, "refresh", 1400)
    assert act(program, "notes", 9000) == [1900]


@pytest.mark.parametrize("begin_ms", [0, 10**12])
def test_a_new_test_case_keeps_only_the_timers_of_the_import(program, begin_ms):
    act(program, "timeout")
    program.call(Request("store.close", 1000, (), 0))
    program.call(Request("store.new", begin_ms, (), 0))
    assert act(program, "notes", begin_ms + 3000) == []
    assert act(program, "ticks", begin_ms + 3000) == 3


@pytest.mark.parametrize("action", ["plain", "deliberate", "subclass"])
def test_an_error_that_the_code_makes_is_a_rejection(program, action):
    with pytest.raises(InputError, match="no"):
        act(program, action)


@pytest.mark.parametrize("action", ["property", "length", "bounds"])
def test_an_error_of_the_runtime_is_a_crash(program, action):
    with pytest.raises(ProgramCrash):
        act(program, action)
