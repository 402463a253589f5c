"""The glue for JavaScript in a real Node.js: its virtual time, and the verdicts on its errors."""

from unittest import mock

import pytest

from fuzzfarm.harness.failures.program_reports import failure_of_crash
from fuzzfarm.harness.tests import programs
from fuzzfarm.targets.resp.subjects import program as resp
from fuzzfarm.targets.toolkit.program import calling, settings
from fuzzfarm.targets.toolkit.program.connection import Connection
from fuzzfarm.targets.toolkit.program.errors import ErrorRules
from fuzzfarm.targets.toolkit.program.outcomes import InputError, ProgramCrash
from fuzzfarm.targets.toolkit.program.stand_ins import Remote
from fuzzfarm.targets.toolkit.program.wire import Request

pytestmark = pytest.mark.integration

LIBRARY = """import { setTimeout as imported } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import assert from "node:assert";
import fs from "node:fs";
import { checked } from "checks";

class Limit extends RangeError {}
const Alias = TypeError;
let shared;
let ticks = 0;
const ticker = setInterval(() => ticks++, 1000);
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
  subclass: () => { throw new Limit("no"); },
  property: () => null.length,
  length: () => new Array(-1),
  alias: () => { throw Alias("no"); },
  inherited: () => { throw Object.assign(Object.create(TypeError.prototype), { message: "no" }); },
  text: () => { throw "no"; },
  later: async () => { await sleep(5); throw new TypeError("no"); },
  json: () => JSON.parse("no"),
  file: () => fs.readFileSync("/no"),
  uri: () => decodeURIComponent("%"),
  number: () => BigInt("a"),
  assertion: () => assert(false),
  dependency: () => checked(),
  unhandled: () => void Promise.reject(new Error("late")),
  immediate: () => void setImmediate(() => { throw new Error("late"); }),
  pending: () => new Promise(() => clearInterval(ticker)),
  busy: () => { for (const end = Date.now() + 5; Date.now() < end; ); },
  handle: () => {
    const { port1 } = new MessageChannel();
    port1.on("message", () => {});
    return sleep(20).then(() => port1.close());
  },
  batch: () => new Promise((resolve) => {
    shared ??= setInterval(() => timer(), 10);
    timer = resolve;
  }),
  bounds: () => Buffer.alloc(1).readInt32BE(),
};

export class Store {
  get = (key) => ACTIONS[key]();
}
"""
DEPENDENCY = 'exports.checked = () => { throw new URIError("expected a URL"); };'


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    farm = programs.project_of(tmp_path_factory.mktemp("glue"), programs.KV_IN_JAVASCRIPT)
    (farm.project / "index.mjs").write_text(LIBRARY)
    (farm.project / "node_modules/checks").mkdir(parents=True)
    (farm.project / "node_modules/checks/index.js").write_text(DEPENDENCY)
    return farm.project


@pytest.fixture
def program(project):
    entry = {"command": ["node", "fuzz/fuzz_kv.mjs"], "glue": "fuzz/fuzz_kv.mjs"}
    started = calling.Program(settings.read(entry, project, ""))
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


@pytest.mark.parametrize("action", ["busy", "handle"])
def test_a_call_that_waits_for_the_clock_ends(program, action):
    assert act(program, action) is None


def test_a_call_may_wait_for_the_timer_of_an_earlier_test_case(program):
    act(program, "batch")
    program.call(Request("store.new", 0, (), 0))
    assert act(program, "batch", 0) is None


@pytest.mark.parametrize(
    ("action", "kind"),
    [
        ("plain", "Error"),
        ("deliberate", "TypeError"),
        ("subclass", "Limit"),
        ("alias", "TypeError"),
        ("inherited", "TypeError"),
        ("text", "an error"),
        ("later", "TypeError"),
        ("json", "SyntaxError"),
        ("file", "Error"),
    ],
)
def test_a_deliberate_error_is_a_rejection_with_its_own_class(program, action, kind):
    with pytest.raises(InputError, match="no") as raised:
        act(program, action)
    assert type(raised.value).__name__ == kind


@pytest.mark.parametrize(
    ("action", "kind"),
    [
        ("property", "TypeError"),
        ("length", "RangeError"),
        ("bounds", "RangeError"),
        ("uri", "URIError"),
        ("number", "SyntaxError"),
        ("assertion", "AssertionError"),
        ("dependency", "URIError"),
        ("unhandled", "Error"),
        ("immediate", "Error"),
        ("pending", "unsettled promise"),
    ],
)
def test_an_accident_is_a_crash_of_its_call_and_needs_no_restart(program, action, kind):
    with pytest.raises(ProgramCrash) as raised:
        act(program, action)
    failure = failure_of_crash(raised.value)
    assert failure.type == kind
    assert all(frame.file.endswith("/index.mjs") for frame in failure.frames)
    assert (act(program, "notes"), program.starts) == ([], 1)


def test_the_settings_name_a_class_or_its_ancestor(program):
    program.rules = ErrorRules(allow=["URIError"])
    with pytest.raises(InputError):
        act(program, "uri")
    program.rules = ErrorRules(only_allow=["RangeError"])
    with pytest.raises(InputError):
        act(program, "subclass")
    with pytest.raises(ProgramCrash):
        act(program, "plain")


def test_a_stream_takes_one_round_trip_and_a_crash_in_it_is_blamed_on_its_chunk(tmp_path):
    farm = programs.project_of(tmp_path, programs.RESP_PARSER)
    ending = 'if (chunk[0] === 33) process.exit(9); if (chunk[0] === 63) throw new Error("no");'
    programs.replace(
        farm.project / "fuzz/fuzz_parser.mjs", "return this.", f"{ending} return this."
    )
    ((_, entry),) = programs.entries(farm)
    program = calling.Program(settings.read(entry, farm.project, ""))
    remote = Remote(program, resp.INTERFACES[1])

    def read(*chunks):
        remote.expect_stream(chunks)
        parser = remote.stand_in()
        try:
            return [parser.feed(chunk) for chunk in chunks]
        finally:
            parser._close()

    try:
        with mock.patch.object(
            Connection, "exchange", autospec=True, side_effect=Connection.exchange
        ) as exchange:
            assert read(b"*", b"0\r", b"\n") == [[], [], [[]]]
            with pytest.raises(InputError):
                read(b":", b"?", b"!")
        assert (exchange.call_count, program.starts) == (2, 1)
        with pytest.raises(ProgramCrash) as raised:
            read(b":", b"!", b"1")
        assert raised.value.exchanges[-1].request.arguments == (b"!",)
    finally:
        program.close()
