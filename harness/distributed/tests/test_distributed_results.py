"""The exchange of inputs and crashes, and the merged events, with real state directories."""

import dataclasses
import hashlib
import json
import time

import pytest

from fuzzfarm.harness.corpora.archive import local_corpus, pack
from fuzzfarm.harness.corpora.archive.pack import Key, PackedInput
from fuzzfarm.harness.crashes import rulings, store
from fuzzfarm.harness.crashes.crash import Issue, Occurrence, Trial, tried
from fuzzfarm.harness.distributed.results import inputs, parcel
from fuzzfarm.harness.distributed.results.exchange import Hub, NodeExchange
from fuzzfarm.harness.distributed.results.merging import Merger
from fuzzfarm.harness.distributed.results.parcel import Parcel
from fuzzfarm.harness.events import events
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.masking_note import Masking
from fuzzfarm.harness.planning.planning import planned
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.runs.account import settled
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.workers.protocol.corpus_index import CorpusIndex

JOB, KEY = "resp:parse@reference", Key("resp", "parse")
FINISHED = events.JobFinished(100, 7, 9, 1, 0, 2.0, 1.0, 0.0, None, 0, 0)
STARTED = events.RunStarted((JOB,), (JOB,), 60.0, 1, 1, "")


def sha(data):
    return hashlib.sha256(data).hexdigest()


def put(home, data, verdict="+"):
    local_corpus.keep(local_corpus.folder(home, KEY) / sha(data), data)
    local_corpus.claims(home, KEY).mkdir(parents=True, exist_ok=True)
    CorpusIndex(local_corpus.claims(home, KEY) / "reference").write({sha(data): verdict})


def corpus(home):
    return {local_corpus.content(home, KEY, name) for name in local_corpus.files(home, KEY)}


def line(event, job=JOB):
    return events.to_json(events.Envelope("theirs", 5.0, job, event))


def progress(executions, edges=7):
    return events.Progress(executions, 10.0, edges, edges, 1, 0, 0.0, 2.0)


def ended(reason="budget"):
    return line(events.RunFinished(reason, 0, (), (), (), 1.0), None)


BEGUN = [line(STARTED, None), line(events.JobStarted(1, 0, None)), line(events.JobReady(0.1))]
WHOLE = [*BEGUN, line(FINISHED), ended()]


class Cluster:
    """A hub and a merger, with nodes that have state directories and no fuzzers."""

    def __init__(self, folder, plan):
        self.folder, self.plan, self.home = folder, plan, plan.home
        self.homes, self.nodes, self.envelopes, self.now_s = {}, {}, [], 0.0

    def start(self):
        self.hub = Hub(self.plan, lambda: self.now_s)
        self.merger = Merger(self.plan, self.hub, lambda: self.now_s)
        return self

    def node(self, name):
        if name not in self.nodes:
            self.homes[name] = open_home(self.folder / name / "home")
            self.nodes[name] = NodeExchange(self.homes[name], self.folder / name / "project")
            self.nodes[name].take(self.hub.give(name, [JOB]))
        return self.homes[name]

    def slice(self, name, lines=()):
        self.node(name)
        problems = self.hub.take(name, self.nodes[name].give())
        self.envelopes += self.merger.take(name, lines)
        self.nodes[name].take(self.hub.give(name, [JOB]))
        return problems

    def crash(self, home, data=b"bad", run="theirs", **changes):
        job, file = self.plan.jobs[0], f"{home.root.parent}/project/parser.py"
        own = job.selected.subject.instrument
        frames = (Frame(own[0], "parse", 3, file),)
        failure = Failure("exception", "KeyError", "k", frames=frames, text=f'File "{file}"')
        occurrence = Occurrence(
            "resp", "parse", "reference", job.package, None, failure, own, data, run, time.time()
        )
        changes = {"failed": 3, "tries": 3, "source": "abc", **changes}
        crash, _ = store.record(home, dataclasses.replace(occurrence, **changes))
        found = events.CrashFound(crash.id, True, "", crash.reproduced, "", "claimed", 1, "rm -r")
        return crash, line(found)

    def finish(self, reason="budget"):
        self.envelopes = [
            *settled(self.plan, [*self.envelopes, *self.merger.finish(StopReason(reason))])
        ]
        self.hub.close()
        return self.envelopes[-1].event

    def all(self, kind):
        return [envelope.event for envelope in self.envelopes if isinstance(envelope.event, kind)]


@pytest.fixture
def unstarted(tmp_path, monkeypatch):
    (tmp_path / "user").mkdir()
    (tmp_path / "user" / "pyproject.toml").write_text("[tool.fuzzfarm]\n")
    monkeypatch.chdir(tmp_path / "user")
    request = RunRequest(selections=[JOB], jobs=1, seconds=60, home=tmp_path / "user" / "home")
    with planned(request, "", print) as plan:
        yield Cluster(tmp_path, plan)


@pytest.fixture
def cluster(unstarted):
    return unstarted.start()


def test_inputs_reach_the_user_and_other_nodes_without_an_echo(unstarted):
    put(unstarted.home, b"the user's")
    cluster = unstarted.start()
    put(cluster.node("a"), b"found on a")
    cluster.slice("b")
    cluster.slice("a")
    assert corpus(cluster.home) == {b"the user's", b"found on a"}
    cluster.slice("b")
    assert corpus(cluster.node("b")) == corpus(cluster.home)
    assert local_corpus.read_indexes(cluster.node("b"), KEY)["reference"][sha(b"found on a")] == "+"
    assert [it.give() for it in cluster.nodes.values()] == [b"", b""]
    assert [cluster.hub.give(name, [JOB]) for name in "ab"] == [b"", b""]


def test_an_order_is_bounded_and_has_fresh_finds_first(unstarted, monkeypatch):
    monkeypatch.setattr(inputs, "ORDER_INPUTS", 5)
    for number in range(20):
        put(unstarted.home, b"old %d" % number)
    cluster = unstarted.start()
    assert len(corpus(cluster.node("b"))) == 5
    put(cluster.node("a"), b"fresh")
    cluster.slice("a")
    cluster.slice("b")
    assert b"fresh" in corpus(cluster.node("b"))
    for _ in range(3):
        cluster.slice("b")
    assert corpus(cluster.node("b")) == corpus(cluster.home)


@pytest.mark.integration
def test_equivalent_inputs_of_many_nodes_are_kept_once(cluster):
    """Inputs are equivalent if their first bytes are equal."""
    names = [f"node{number}" for number in range(12)]
    for home in [cluster.node(name) for name in names]:
        for kind in range(8):
            put(home, bytes([kind]) + home.root.parent.name.encode())
    put(cluster.node(names[-1]), b"unique")
    for _ in range(6):
        for name in names:
            home = cluster.node(name)
            verdicts = local_corpus.read_indexes(home, KEY)["reference"]
            reached = {data[0] for data in corpus(home) if verdicts[sha(data)] == "+"}
            for data in corpus(home):
                if verdicts[sha(data)] == "":
                    put(home, data, "-" if data[0] in reached else "+")
                    reached.add(data[0])
            cluster.slice(name)
    kept = corpus(cluster.home)
    assert {data[0] for data in kept} == {*range(8), ord("u")}
    assert len(kept) <= 9 + 50, "only the first burst is published without a review"
    assert all(b"unique" in corpus(cluster.node(name)) for name in names)
    assert len(kept) + len(list(cluster.home.runs.glob("*/redundant/*"))) == 12 * 8 + 1


def test_a_node_cannot_remove_or_exclude_the_inputs_of_the_user(unstarted):
    put(unstarted.home, b"mine", "")
    cluster = unstarted.start()
    for letter in "-!":
        item = PackedInput(KEY, sha(b"mine"), None, 0, {"reference": letter, "other": letter})
        assert cluster.hub.take("a", parcel.wrap(Parcel(pack.single([item])))) == []
    cluster.finish()
    assert corpus(cluster.home) == {b"mine"}
    assert local_corpus.read_indexes(cluster.home, KEY) == {"reference": {sha(b"mine"): ""}}


@pytest.mark.parametrize(
    ("item", "reason"),
    [
        (PackedInput(KEY, sha(b"x"), b"y", 0, {}), "do not match their hashes"),
        (PackedInput(Key("sql", "parse"), sha(b"x"), b"x", 0, {}), "no job of this run"),
        (PackedInput(Key("..", "parse"), sha(b"x"), b"x", 0, {}), "index is damaged"),
        (PackedInput(KEY, sha(bytes(1 << 22)), bytes(1 << 22), 0, {}), "an input for resp:parse"),
    ],
    ids=["hash", "corpus", "path", "size"],
)
def test_invalid_inputs_are_rejected(cluster, item, reason):
    (problem,) = cluster.hub.take("a", parcel.wrap(Parcel(pack.single([item]))))
    assert reason in problem
    assert not (cluster.home.root / "corpus").exists()


@pytest.mark.integration
@pytest.mark.core
def test_damaged_findings_never_raise(cluster):
    put(cluster.node("a"), b"x")
    cluster.crash(cluster.node("a"))
    findings = cluster.nodes["a"].give()
    for at in range(1, len(findings), 7):
        assert cluster.hub.take("a", findings[:at])
        cluster.hub.take("a", findings[:at] + b"7" + findings[at + 1 :])


def test_a_crash_of_many_nodes_is_one_crash_with_the_paths_of_the_user(cluster):
    for name, data in (("a", b"larger"), ("b", b"small"), ("c", b"the largest")):
        crash, found = cluster.crash(cluster.node(name), data, count=2)
        cluster.slice(name, [*BEGUN, found])
    for name in "abcdabcd":  # the crash travels to every node
        cluster.slice(name)
    cluster.crash(cluster.node("d"), b"once more")
    cluster.slice("d", WHOLE)
    end = cluster.finish()
    assert (end.exit_code, end.new_crashes) == (1, (crash.id,))
    stored = store.load(cluster.home, crash.id)
    assert (stored.data, stored.count) == (b"small", 7)
    assert list(stored.runs) == [cluster.plan.options.run]
    (found,), (told,) = cluster.all(events.CrashFound), cluster.all(events.CrashTold)
    assert found.replay == told.replay == f"fuzz replay {crash.id} --home {cluster.home.root}"
    assert told.place == "parser.py:3"
    texts = [path.read_text() for path in cluster.home.crash(crash.id).iterdir()]
    assert not any("/project/" in text for text in texts)


@pytest.mark.parametrize("order", [(0, 3), (3, 0)])
def test_a_confirmed_crash_wins_over_a_flaky_one(cluster, order):
    made = [cluster.crash(cluster.node(str(failed)), failed=failed) for failed in order]
    for failed, (_, found) in zip(order, made, strict=True):
        cluster.slice(str(failed), [found, *WHOLE])
    assert cluster.finish().exit_code == 1
    assert cluster.all(events.CrashFound)[-1].state == "confirmed"
    assert store.load(cluster.home, made[0][0].id).state == "confirmed"


def test_a_node_chooses_no_selection_requirement_or_triage_fact(cluster):
    home = cluster.node("a")
    crash, _ = cluster.crash(home, requirements=("evil",))
    issues = {"owner/name": Issue(1, "url", 1.0)}
    aliases = (*crash.aliases, "crash-000000000000")
    store.change(home, crash.id, lambda it: dataclasses.replace(it, issues=issues, aliases=aliases))
    cluster.crash(home, subject="name://os:system", package="os")
    (problem,) = cluster.slice("a")
    assert "not a job of this run" in problem
    (stored,) = store.crashes(cluster.home)
    assert (stored.example.requirements, stored.issues) == ((), {})
    assert stored.aliases == crash.aliases


def test_a_node_cannot_rename_a_crash_of_the_user(unstarted):
    mine, _ = unstarted.crash(unstarted.home, run="earlier")
    cluster = unstarted.start()
    note = Masking(ids=("crash-000000000000", mine.id), fingerprint="another")
    failure = dataclasses.replace(mine.example.failure, type="OSError", masking=note)
    cluster.crash(cluster.node("a"), b"x", failure=failure)
    assert cluster.slice("a") == []
    assert store.load(cluster.home, mine.id) == mine
    assert len(list(store.crashes(cluster.home))) == 2


def test_the_state_and_the_decisions_of_the_user_apply(unstarted):
    crash, _ = unstarted.crash(unstarted.home, b"the first input", run="earlier")
    accepted = rulings.Accepted(crash.id, crash.package, crash.title, "known upstream")
    folder = rulings.place(unstarted.plan.jobs[0].selected.found)
    rulings.write(folder, rulings.Rulings(accepted=(accepted,)))
    cluster = unstarted.start()
    assert store.load(cluster.node("a"), crash.id).data == b"the first input"
    cluster.slice("a", [cluster.crash(cluster.node("a"))[1], *WHOLE])
    assert cluster.finish().exit_code == 0
    (found,) = cluster.all(events.CrashFound)
    assert (found.new, found.accepted) == (False, "known upstream")
    assert store.load(cluster.home, crash.id).count == 2
    (replaced,) = cluster.home.set_aside.glob("replaced/*/*")
    assert replaced.read_bytes() == b"the first input"


@pytest.mark.parametrize("fails_elsewhere", [False, True])
def test_a_crash_is_fixed_if_it_fails_on_no_node(unstarted, fails_elsewhere):
    crash, _ = unstarted.crash(unstarted.home, run="earlier")
    cluster = unstarted.start()
    if fails_elsewhere:
        cluster.slice("b", [cluster.crash(cluster.node("b"), source="new")[1], *WHOLE])
    passed = Trial(None, time.time(), 0, 1, source="new")
    store.change(cluster.node("a"), crash.id, lambda it: tried(it, passed))
    cluster.slice("a", WHOLE)
    assert cluster.finish().fixed_crashes == (() if fails_elsewhere else (crash.id,))


def test_lanes_restarts_and_lost_nodes_add_up(cluster):
    cluster.slice("a", [*BEGUN, line(progress(10)), line(progress(20, 50), f"{JOB}#2")])
    cluster.slice("a", WHOLE)
    crash, _ = cluster.crash(cluster.node("b"))
    cluster.slice("b", [*BEGUN, line(progress(3))])
    cluster.merger.lose("b")
    assert [envelope.event.executions for envelope in cluster.merger.tick()] == [133]
    assert cluster.finish().new_crashes == (crash.id,)
    (end,) = cluster.all(events.JobFinished)
    assert (end.executions, end.active_s, end.edges, end.crashes) == (133, 8.0, 50, 1)
    assert len(cluster.all(events.CrashTold)) == 1
    assert {envelope.run for envelope in cluster.envelopes} == {cluster.plan.options.run}


BLIND = line(events.JobNotTested("blind", "no branch was reached", ""))
REFUSED = line(events.JobRefused("it cannot be imported", 2))


@pytest.mark.parametrize(
    ("nodes", "code", "kind"),
    [
        ([WHOLE], 0, None),
        ([], 3, events.JobNotTested),
        ([[*BEGUN, line(progress(10))]], 3, events.JobNotTested),
        ([[*BEGUN, line(FINISHED), ended("interrupted")]], 3, events.JobNotTested),
        ([[*WHOLE, BLIND]], 3, events.JobNotTested),
        ([[*WHOLE, BLIND], WHOLE], 0, events.Noticed),
        ([[*BEGUN, REFUSED]] * 2, 2, events.JobRefused),
        ([[*BEGUN, REFUSED], WHOLE], 0, events.Noticed),
    ],
)
def test_exit_code(cluster, nodes, code, kind):
    for number, lines in enumerate(nodes):
        cluster.slice(str(number), lines)
    assert cluster.finish().exit_code == code
    assert len(cluster.all(kind or ())) == bool(kind)


def test_a_crash_that_does_not_arrive_is_no_success(cluster):
    found = cluster.crash(open_home(cluster.folder / "elsewhere"))[1]
    cluster.slice("a", [found, *WHOLE])
    assert cluster.finish().exit_code == 3


def test_the_log_does_not_grow_with_the_nodes(cluster):
    lengths = []
    for number in range(30):
        notice = line(events.Noticed(f"process {number} was slow"))
        death = line(events.WorkerDied(number, "SIGSEGV", None))
        cluster.envelopes += cluster.merger.take(
            str(number), [*BEGUN, notice, death, line(progress(1))]
        )
        lengths.append(len(cluster.envelopes))
    assert set(lengths) == {4}


@pytest.mark.integration
def test_no_field_of_an_event_is_trusted(cluster):
    test = events.SuiteTestFinished("t", 1, 1.0, 1, ("f",), "")
    samples = [progress(1), FINISHED, test, events.Noticed("m"), events.LeftOut("test", ("t",), "")]
    samples += [events.AttemptBlocked("write", "/x", "", None, 0, "rm"), events.JobRefused("m", 0)]
    values = [None, -1, 1e999, float("nan"), 10**400, "\x1b[2J" * 9000, [[]], [{}], ["\x1b"], {}]
    lines = ["", "[]", "[" * 100_000, line(progress(1), "sql:other@job")]
    for event in samples:
        record = json.loads(line(event))
        lines += [json.dumps({**record, field: value}) for field in record for value in values]
    cluster.slice("a", [*BEGUN, *lines])
    cluster.envelopes += cluster.merger.tick()
    assert cluster.finish().exit_code == 3
    log = [events.to_json(envelope) for envelope in cluster.envelopes]
    assert not any("\\u001b" in text or len(text) > 20_000 for text in log)
    assert sum("invalid event" in text for text in log) == 1
