"""The check `concurrent` finds the races of programs with real threads, and accuses no lock."""

import os
import re

import pytest

from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.programs import replace
from fuzzfarm.targets.kit.races import burst_check, burst_oracle
from fuzzfarm.targets.kit.races.bursts import Burst
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.kv.subjects.program import INTERFACES
from fuzzfarm.targets.toolkit import caveats, notes, remarks
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.program import calling, languages
from fuzzfarm.targets.toolkit.program.stand_ins import Remote
from fuzzfarm.targets.toolkit.program.wire import Reply, Status

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(
        len(getattr(os, "sched_getaffinity", lambda _: ())(0)) < 2, reason="threads need two cores"
    ),
]

RELOCK = "drop(entries); let mut entries = self.locked();"
RELOCK_IN_C = "pthread_mutex_unlock(&store->lock); pthread_mutex_lock(&store->lock);"
GAPS_IN_ADD = {
    "rust": ("is_none();", f"is_none(); {RELOCK}"),
    "go": (":= !s.has(key)", ":= !s.has(key)\n\ts.Unlock()\n\ts.Lock()"),
    "c": (
        "= !find(store, key);",
        f"= !find(store, key); {RELOCK_IN_C}",
    ),
    "javascript": (
        "locked(async () => (await this.read(key)) === null && this.put(key, value, Infinity))",
        "get(key).then((found) => found === null && this.set(key, value))",
    ),
}
GAP_IN_TICK = ("    for (const [, job] of due)", "    await null;\n    for (const [, job] of due)")
ADD = ("add", "a", b"2")


def project_of(folder, target, language, *edits, settings=""):
    """Return a farm whose glue is a whole store or scheduler with a lock, and that file."""
    farm = programs.empty_project(folder, language)
    glue = programs.add_glue(farm, programs.Library(target, language, "", ("",)))
    glue.write_text((programs.SOURCES / f"shared_{target}.{language}.txt").read_text())
    for old, new in edits:
        replace(glue, old, new)
    replace(farm.project / "pyproject.toml", "glue = ", f"{settings}\nglue = ")
    return farm, glue


@pytest.fixture
def store(tmp_path):
    """Return the function that builds a store, and returns its operations."""
    made = []

    def build(language, *edits):
        farm, _ = project_of(tmp_path, "kv", language, *edits)
        ((_, entry),) = programs.entries(farm)
        made.append(calling.Program(programs.built(farm, entry, "kv")))
        return Remote(made[-1], *INTERFACES)

    yield build
    for program in made:
        program.close()


def burst_of(remote, first, second, *before):
    with Timeline():
        earlier = tuple(remote.request(*call) for call in [("new",), *before])
        threads = ((remote.request(*first),), (remote.request(*second),))
        after = (remote.request("get", "a"), remote.request("close"))
    return Burst(remote, earlier, threads, after, frozenset(("add", "get", "delete")))


def violation_of(burst):
    with pytest.raises(Violation) as raised:  # noqa: PT012 - a busy machine needs more cases
        for _ in range(200):
            burst_check.check(burst)
    return raised.value


def first_finding(farm, target):
    arguments = ("run", f"{target}:concurrent", "--seconds", "240", "--jobs", "1")
    done = farm.hunt(*arguments, crashes=1)
    replayed = [name for name, record in farm.crashes.items() if record["state"] == "confirmed"]
    assert replayed, done.stdout
    return farm.triage("show", replayed[0]).stdout


@pytest.mark.parametrize("language", languages.LANGUAGES)
def test_many_threads_share_one_object(store, language):
    remote = store(language)
    with Timeline():
        shared = remote.stand_in()
        replies = shared._together([[("add", "a", b"%d" % n), ("get", "a")] for n in range(20)])
        (winner,) = (n for n, (add, _) in enumerate(replies) if add.reply.value)
        assert {get.reply for _, get in replies} == {Reply(Status.OK, b"%d" % winner)}
        assert all(add.began < add.ended < get.began < get.ended for add, get in replies)
        assert shared.get("a") == b"%d" % winner


@pytest.mark.nightly
@pytest.mark.parametrize("language", languages.LANGUAGES)
@pytest.mark.parametrize(
    ("target", "settings"), [("kv", "capacity = 8"), ("scheduler", "")], ids=["kv", "scheduler"]
)
def test_code_with_a_lock_passes(tmp_path, language, target, settings):
    if (target, language) == ("scheduler", "rust"):
        settings = "persistent = true"
    farm, _ = project_of(tmp_path, target, language, settings=settings)
    done = farm.fuzz("run", f"{target}:concurrent", "--executions", "40", "--jobs", "1")
    assert (done.code, farm.crashes) == (0, {}), done.stdout


@pytest.mark.nightly
def test_a_scheduler_with_timers_and_a_lock_passes(tmp_path):
    farm = programs.project_of(tmp_path, programs.TIMERS_IN_GO)
    library = farm.project / "keel.go"
    locking = "\tlock.Lock()\n\tdefer lock.Unlock()\n"
    stopping = "\tif stop := s[name]; stop != nil {\n\t\tclose(stop)\n\t\tdelete(s, name)\n\t}\n"
    replace(library, 'import "time"', 'import "sync"\nimport "time"\n\nvar lock sync.Mutex')
    replace(library, "\tclose(s[name])\n", locking + stopping)
    replace(library, "\tstop := make", f"{locking}{stopping}\tstop := make")
    done = farm.fuzz("run", "scheduler:concurrent", "--executions", "20", "--jobs", "1")
    assert (done.code, farm.crashes) == (0, {}), done.stdout


@pytest.mark.nightly_cases("go")
@pytest.mark.parametrize("language", languages.LANGUAGES)
def test_a_key_that_is_added_twice_is_shown_with_its_frequency(store, language):
    violation = violation_of(burst_of(store(language, GAPS_IN_ADD[language]), ADD, ADD))
    assert violation.oracle == "concurrent: a race of add and add"
    assert re.fullmatch(r"add and add, in [\d,]+ of [\d,]+ rounds", violation.detail)
    explanation = burst_check.explain(violation.facts)
    assert explanation.expected == "true and false, or false and true from add and add"
    assert explanation.needs == ("a call during add",)


@pytest.mark.nightly
@pytest.mark.parametrize(
    "edit",
    [
        ("ok(found.is_some_and", f"{RELOCK} ok(found.is_some_and"),
        ("entries.put(key, sum", f"{RELOCK} entries.put(key, sum"),
        (
            "ok(self.locked().take(key).map(|entry| entry.1))",
            "let found = self.get(key); self.delete(key)?; found",
        ),
    ],
    ids=["expire", "incr", "pop"],
)
def test_a_run_finds_the_race_of_each_conditional_write(tmp_path, request, edit):
    farm, _ = project_of(tmp_path, "kv", "rust", edit)
    shown = first_finding(farm, "kv")
    name = request.node.callspec.id
    assert re.search(rf"(?s)// thread 1:.*store\.{name}\(.*expected: ", shown), shown
    assert re.search(r"// in [\d,]+ of [\d,]+ rounds:", shown)


@pytest.mark.nightly
def test_a_job_that_runs_twice_is_open_until_it_is_fixed(tmp_path):
    farm, glue = project_of(tmp_path, "scheduler", "javascript", GAP_IN_TICK)
    shown = first_finding(farm, "scheduler")
    calls = 'await scheduler.runDue();\n// returns ["a"]\n'
    assert f"rounds:\n// task 1:\n{calls}// task 2, at the same time:\n{calls}" in shown
    assert 'expected: ["a"] and [], or [] and ["a"] from runDue and runDue' in shown
    (crash,) = farm.crashes
    farm.triage("verify", crash)
    assert farm.crashes[crash]["state"] == "confirmed"
    replace(glue, *reversed(GAP_IN_TICK))
    assert farm.fuzz("replay", crash).code == 0


def test_a_replay_whose_threads_share_a_core_is_no_evidence_of_a_fix(store, monkeypatch):
    remote = store("c")
    cores = os.sched_getaffinity(0)
    # Preemption gives a few overlaps each second, so only the time is shortened.
    monkeypatch.setattr(burst_oracle, "REPLAY", burst_oracle.REPLAY._replace(seconds=0.3))
    monkeypatch.setattr(notes, "is_recording", lambda: True)
    monkeypatch.setattr(caveats, "observed", [])
    os.sched_setaffinity(0, [min(cores)])
    try:
        burst_check.check(burst_of(remote, ADD, ADD))
    finally:
        os.sched_setaffinity(0, cores)
    assert caveats.observed == [(caveats.Kind.NO_SWITCHES, burst_check.NO_OVERLAP)]


@pytest.mark.nightly
def test_a_write_that_the_file_loses_shows_after_reopening(tmp_path):
    # Only the file loses jobs, because a scheduler that is open remembers them.
    edits = (
        ("Mutex<()>);", "Mutex<Option<Jobs>>);"),
        ("Mutex::new(()))", "Mutex::new(None))"),
        ("impl FnOnce", "impl Fn"),
        ("let _alone = self.1.lock();", ""),
        ("work(&mut jobs);", "work(self.1.lock().unwrap().get_or_insert(jobs.clone()));"),
        ("let lines =", "work(&mut jobs); let lines ="),
    )
    farm, _ = project_of(tmp_path, "scheduler", "rust", *edits, settings="persistent = true")
    shown = first_finding(farm, "scheduler")
    assert re.search(r"(?s)// afterwards:.*Scheduler::open\(.*expected: ", shown), shown


@pytest.mark.nightly
def test_the_gate_stops_a_new_race(tmp_path):
    farm, glue = project_of(tmp_path, "scheduler", "javascript", settings="concurrent = true")
    base = programs.commit(farm)
    replace(glue, *GAP_IN_TICK)
    programs.commit(farm)
    done = farm.fuzz("gate", "scheduler:concurrent", "--base", base, "--executions", "600")
    assert (done.code, "a race gives a wrong outcome" in done.stdout) == (1, True), done.stdout


CRASHES = {
    "rust": (
        ("is_none();", f"is_none(); {RELOCK} assert!(!is_missing || entries.0.is_empty());"),
        "panicked at",
    ),
    "c": (
        (
            "if (is_missing) put(",
            "pthread_mutex_unlock(&store->lock); pthread_mutex_lock(&store->lock);"
            " if (is_missing && store->next) free(store); if (is_missing) put(",
        ),
        "AddressSanitizer: heap-use-after-free",
    ),
    "go": (("\ts.Lock()\n\treturn s.Unlock", "\treturn func() {}"), "concurrent map"),
    "javascript": (
        (
            "  add(key, value) {",
            "  add(key, value) {\n    if (this.isAdding) null.size;\n"
            "    this.isAdding = true;\n    this.locked(() => (this.isAdding = false));",
        ),
        "TypeError",
    ),
}


@pytest.mark.nightly_cases("c", "go")
@pytest.mark.parametrize(
    # Go notices a race on a map only while both threads are running.
    "language",
    ["rust", "c", pytest.param("go", marks=pytest.mark.alone), "javascript"],
)
def test_a_crash_that_needs_threads_has_the_key_of_its_race(store, language):
    edit, words = CRASHES[language]
    burst = burst_of(store(language, edit), ADD, ADD)
    violations = (violation_of(burst) for _ in range(200))  # a round may also end in a wrong answer
    violation = next(each for each in violations if each.facts.crash)
    assert violation.oracle == "concurrent: a race of add and add"
    assert words in violation.summary


def test_locks_in_opposite_orders_are_a_deadlock(store):
    remote = store(
        "rust",
        ("Store(Mutex<Entries>)", "Store(Mutex<Entries>, Mutex<()>)"),
        ("Store(Default::default())", "Store(Default::default(), Default::default())"),
        ("let is_missing", "let _inner = self.1.lock(); let is_missing"),
        (
            "ok(self.locked().take(key).is",
            "let _outer = self.1.lock(); ok(self.locked().take(key).is",
        ),
    )
    violation = violation_of(burst_of(remote, ADD, ("delete", "a")))
    assert (violation.rule, violation.symptom) == ("no-deadlock", "two calls end in a deadlock")


def test_tasks_that_await_each_other_are_a_deadlock(store):
    waiting = """add(key, value) {
    if (this.isAdding) return new Promise(() => {});
    this.isAdding = true;
    this.locked(() => (this.isAdding = false));"""
    violation = violation_of(
        burst_of(store("javascript", ("add(key, value) {", waiting)), ADD, ADD)
    )
    assert violation.rule == "no-deadlock"


@pytest.mark.parametrize(
    ("language", "edits"),
    [
        pytest.param(
            "c",
            [
                (
                    "return calloc(1, sizeof(struct fuzz_store));",
                    "static struct fuzz_store only; memset(&only, 0, sizeof only); return &only;",
                ),
            ],
            id="global-table",
        ),
        pytest.param(
            "go",
            [("\ts.Lock()\n", "\tfor !s.TryLock() {\n\t\ttime.Sleep(time.Millisecond)\n\t}\n")],
            id="sleeps-for-the-lock",
        ),
    ],
)
def test_objects_that_cannot_share_a_batch_are_tested_alone(store, language, edits):
    tally = burst_oracle.tally_of(burst_of(store(language, *edits), ADD, ADD), burst_oracle.BLAME)
    assert (tally.failures, tally.rounds > 0) == (0, True)


@pytest.mark.nightly_cases("crashes-alone")
@pytest.mark.parametrize(
    ("language", "edit", "reason"),
    [
        (
            "c",
            ("bool is_missing =", "static int calls; bool is_missing = ++calls % 7 == 0 ||"),
            burst_oracle.UNSTEADY,
        ),
        ("c", ("bool is_missing", "abort(); bool is_missing"), burst_oracle.SERIAL_CRASH),
        (
            "go",
            (":= !s.has(key)", ":= !s.has(key)\n\ttime.Sleep(time.Millisecond)"),
            burst_oracle.IN_BUBBLE,
        ),
    ],
    ids=["unsteady", "crashes-alone", "sleeps-with-the-lock"],
)
def test_code_that_is_no_model_gets_no_verdict(store, language, edit, reason):
    burst = burst_of(store(language, edit), ADD, ADD)
    remarks.drain()
    for _ in range(200):
        burst_check.check(burst)
        if reason in remarks.untested_counts():
            break
    assert reason in remarks.drain()[1]


@pytest.mark.nightly
@pytest.mark.parametrize(
    "edit",
    [
        ("fn delete(&self", "fn delete(&mut self"),
        (
            "struct Entries(Vec<Entry>)",
            "struct Entries(Vec<Entry>, #[allow(unused)] std::rc::Rc<()>)",
        ),
    ],
    ids=["mut-self", "not-sync"],
)
def test_rust_that_cannot_be_shared_compiles_and_gets_one_line(tmp_path, edit):
    farm, _ = project_of(tmp_path, "kv", "rust", edit, settings="capacity = 8")
    done = farm.fuzz("run", "kv:machine", "--executions", "10", "--jobs", "1")
    assert done.code == 0, done.stdout + done.stderr
    done = farm.fuzz("run", "kv:concurrent", "--executions", "10", "--jobs", "1")
    advice = "let each method in fuzz/fuzz_kv/main.rs take `&self` instead of `&mut self`"
    assert (done.code, advice in done.stderr, farm.crashes) == (2, True, {}), done.stderr
