"""A large corpus does not delay mutation, and no input is measured twice.

The subject logs its inputs and takes 2 ms of CPU time for each, so a worker runs at most a few
hundred of them before it starts to mutate.
"""

from __future__ import annotations

import collections
import dataclasses
import hashlib
import pathlib
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator

import pytest

from fuzzfarm.harness.tests.farm import (
    LIMIT_S,
    PATIENCE_S,
    Example,
    Farm,
    finish,
    pause,
    shas,
    write_project,
)
from fuzzfarm.harness.workers.corpus import corpus_backlog as backlog_module
from fuzzfarm.harness.workers.corpus.corpus_backlog import AGAIN, FIRST_S
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.corpus_index import CLAIMED, IDLE, NEEDED, SPENT, CorpusIndex
from fuzzfarm.harness.workers.protocol.spec import Spec

COST_S = 0.002
STORED = 320
"""More than a worker can run before its search begins."""
MANY = 400
"""Enough inputs that a run can be killed halfway through them."""
NEEDS = 20


def subject(*numbers: int) -> str:
    """Return the code of a subject that has a separate branch for each of these numbers."""
    lines = ["def make():", "    def subject(number):", "        pass"]
    for number in numbers:
        lines += [f"        if number == {number}:", f"            return {number}"]
    return "\n".join([*lines, "    return subject"])


TWIN = """
    subjects={
        "twin": Subject(
            adapter="examples.slow.twin:make",
            summary="needs other inputs than the first one",
            instrument=("examples.slow.twin",),
        ),
"""

CHECK = """
import ctypes, itertools, os, re, time

STORED = itertools.count()
LOG = os.open(os.environ["FUZZ_HOME"] + "/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)

def note(data):
    os.write(LOG, b"%d %s\\n" % (os.getpid(), data.hex().encode()))

def read(data, subject):
    note(data)
    if data.startswith(b"stored") and next(STORED) == int(os.environ.get("BLOCK_AT", -1)):
        time.sleep(3600)
    end = time.process_time() + 0.002
    while time.process_time() < end:
        sum(range(2000))  # the watch's timer does not count the time that asking for it takes
    found = re.fullmatch(rb"stored .* n(\\d\\d)", data)
    subject(int(found[1]) if found else -1)
    if data == b"stored kills":
        ctypes.string_at(0)
    if data == b"stored fails":
        raise KeyError("an input of the corpus")
    while data == b"stored hangs":
        pass
"""

MUTATOR = """
    from examples.{name}.check import note

    def mutate(data, max_size, rng):
        note(b"mutation")
        return rng.randbytes(8)
"""


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Create a project with one target, `slow`, which has two subjects."""
    mutator = MUTATOR.replace("{name}", "slow")
    example = Example(
        subject(*range(NEEDS + 1)),
        seeds=(b"seed",),
        read=CHECK,
        mutate="examples.{name}.mutator:mutate",
        mutator=mutator,
    )
    made = write_project(
        tmp_path_factory.mktemp("project"), {"slow": example}, writable="$FUZZ_HOME"
    )
    folder = made / "examples" / "slow"
    (folder / "twin.py").write_text(subject(7, 77), encoding="utf-8")
    init = (folder / "__init__.py").read_text(encoding="utf-8")
    (folder / "__init__.py").write_text(init.replace("\n    subjects={\n", TWIN), encoding="utf-8")
    return made


@dataclasses.dataclass(frozen=True, slots=True)
class Backlog:
    """A state directory with a corpus, and access to its verdicts and executions."""

    farm: Farm

    @property
    def folder(self) -> pathlib.Path:
        return self.farm.home / "corpus" / "slow" / "read"

    @property
    def verdicts(self) -> dict[str, str]:
        """Return the first subject's verdict on each input."""
        return self.verdicts_of("own")

    def verdicts_of(self, subject: str) -> dict[str, str]:
        """Return a subject's verdict on each input."""
        index = CorpusIndex(self.folder.parent / ".claims" / "read" / subject)
        index.news()
        return index.verdicts

    @property
    def open(self) -> set[str]:
        """Return the inputs that the first subject has not measured yet."""
        return self.open_to("own")

    def open_to(self, subject: str) -> set[str]:
        """Return the inputs that a subject has not measured yet."""
        known = self.verdicts_of(subject)
        return {name for name in shas(self.folder) if known.get(name, CLAIMED) == CLAIMED}

    def fill(self, inputs: list[bytes]) -> list[str]:
        """Store inputs as an earlier run would have, and return their names."""
        self.folder.mkdir(parents=True, exist_ok=True)
        for data in inputs:
            (self.folder / name_of(data)).write_bytes(data)
        return [name_of(data) for data in inputs]

    def log(self) -> Iterator[tuple[int, bytes]]:
        """Yield the process and input of each execution. A mutator call is `mutation`."""
        path = self.farm.home / "log"
        text = path.read_bytes() if path.exists() else b""
        for line in text[: text.rfind(b"\n") + 1].splitlines():  # the last one is being written
            pid, data = line.split(b" ")
            yield int(pid), bytes.fromhex(data.decode())

    def runs(self) -> collections.Counter[str]:
        """Return how often each stored input has been executed, by any process."""
        return collections.Counter(
            name_of(data) for _, data in self.log() if data.startswith(b"stored")
        )

    def mutates(self, since: int = 0) -> bool:
        """Return whether the log has a mutation after its first `since` entries."""
        return any(data == b"mutation" for _, data in [*self.log()][since:])

    def start(self, *more: str) -> subprocess.Popen[str]:
        self.farm.home.mkdir(exist_ok=True)
        return self.farm.start("run", "slow@own", "--seconds", str(LIMIT_S), "--jobs", "1", *more)


def name_of(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def needed_ends() -> set[bytes]:
    """Return the suffixes of the stored inputs that add coverage."""
    return {b"n%02d" % number for number in range(NEEDS)}


def stored(count: int) -> list[bytes]:
    """Return inputs that are not mutations of each other. `NEEDS` of them add coverage.

    Each has a hash in it, because the log cannot distinguish a mutation that equals a stored input
    from a second execution of that input.
    """
    each = count // NEEDS
    inputs = []
    for number in range(count):
        data = b"stored " + name_of(b"%d" % number)[:16].encode()
        if number % each == 0:
            data += b" n%02d" % (number // each)
        inputs.append(data)
    return inputs


def reach(process: subprocess.Popen[str], done: Callable[[], bool]) -> None:
    """Wait until a condition holds while the run is in progress."""
    end_s = time.monotonic() + LIMIT_S
    while not done():
        assert process.poll() is None, process.communicate()
        assert time.monotonic() < end_s
        pause(0.05)


def stop(process: subprocess.Popen[str], number: signal.Signals = signal.SIGTERM) -> str:
    """End a run, and return its output."""
    process.send_signal(number)
    done = finish(process, time.monotonic())
    return done.stdout + done.stderr


@pytest.fixture
def backlog(farm: Farm) -> Backlog:
    return Backlog(farm)


@pytest.mark.nightly
def test_mutations_begin_before_a_large_corpus_was_run(backlog: Backlog) -> None:
    """Mutation starts after half a second of CPU time. The rest of the corpus runs later."""
    backlog.fill(stored(STORED))
    process = backlog.start()
    reach(process, backlog.mutates)
    before = [data for _, data in backlog.log()]
    before = before[: before.index(b"mutation")]
    assert 1 < sum(data.startswith(b"stored") for data in before) <= FIRST_S / COST_S + 1
    reach(process, lambda: not backlog.open)
    output = stop(process)
    left = [path.read_bytes() for path in backlog.folder.iterdir()]
    found, needed = {data[-3:] for data in left if b" n" in data}, needed_ends()
    assert needed <= found <= {*needed, b"n%02d" % NEEDS}, "a mutation may reach the last branch"
    assert len([data for data in left if re.fullmatch(rb"stored \w+", data)]) <= 1
    assert re.search(r"corpus minimized: [\d,]+ removed, [\d,]+ inputs left", output)


@pytest.mark.nightly
def test_a_killed_run_is_resumed(backlog: Backlog) -> None:
    """Measured inputs are not run again, and no needed input is lost."""
    backlog.fill(stored(MANY))
    # The first run cannot finish the corpus, however late the signal comes.
    backlog.farm.variables["BLOCK_AT"] = str(MANY - 50)
    first = backlog.start()
    reach(first, lambda: IDLE in backlog.verdicts.values())
    stop(first, signal.SIGKILL)
    assert backlog.farm.wait_until_alone(PATIENCE_S) == []
    del backlog.farm.variables["BLOCK_AT"]
    known, before = backlog.verdicts, backlog.runs()
    assert backlog.open, "it was killed in the middle"
    second = backlog.start()
    reach(second, lambda: not backlog.open)
    stop(second)
    runs = backlog.runs()
    assert [name for name in known if known[name] == IDLE and runs[name] > before[name]] == []
    assert set(map(name_of, stored(MANY))) <= runs.keys()
    left = {path.read_bytes()[-3:] for path in backlog.folder.iterdir()}
    assert needed_ends() <= left


@pytest.mark.nightly
def test_two_runs_at_once_measure_nothing_twice(backlog: Backlog) -> None:
    """Each run takes the shares of the corpus that the other does not hold."""
    backlog.fill(stored(MANY))
    runs = [backlog.start(), backlog.start()]
    for process in runs:
        reach(process, lambda: not backlog.open)
    for process in runs:
        stop(process)
    counts = backlog.runs()
    idle = [name for name, verdict in backlog.verdicts.items() if verdict == IDLE]
    assert len(idle) > MANY / 2
    # Both runs load an input that is needed, even if a smaller one replaces it later.
    index = (backlog.folder.parent / ".claims" / "read" / "own").read_text(encoding="ascii")
    assert [name for name in idle if counts[name] > 1 and f"{name} +" not in index] == []
    assert set(map(name_of, stored(MANY))) <= counts.keys()


@pytest.mark.nightly
def test_inputs_that_fail_hold_nothing_up(backlog: Backlog) -> None:
    """One input kills the process, one hangs and one raises. Each is executed once."""
    failing = backlog.fill([b"stored kills", b"stored fails", b"stored hangs"])
    backlog.fill(stored(STORED))
    process = backlog.start()
    reach(process, lambda: not backlog.open and len(backlog.farm.crashes) == 3)
    stop(process)
    kinds = {record["kind"] for record in backlog.farm.crashes.values()}
    assert kinds == {"death", "exception", "hang"}
    assert len(backlog.farm.said("WorkerDied")) == 1
    before, ran = backlog.runs(), len([*backlog.log()])
    assert {backlog.verdicts[name] for name in failing} <= {SPENT, IDLE}
    shutil.rmtree(backlog.farm.home / "crashes")  # a run would replay them, whatever the corpus
    process = backlog.start()
    reach(process, lambda: backlog.mutates(ran))
    stop(process)
    assert [backlog.runs()[name] - before[name] for name in failing] == [0, 0, 0]
    assert backlog.farm.said("WorkerDied") == []


@pytest.mark.integration
def test_inputs_that_a_user_copies_in_are_run(backlog: Backlog) -> None:
    """Inputs are added during the run, under any name. One is empty."""
    process = backlog.start()
    reach(process, backlog.mutates)
    (backlog.folder / "my own").write_bytes(b"stored by hand n07")
    (backlog.folder / "empty").write_bytes(b"")
    name = name_of(b"stored by hand n07")
    reach(process, lambda: backlog.verdicts.get(name) == NEEDED)
    reach(process, lambda: backlog.verdicts.get(name_of(b""), CLAIMED) != CLAIMED)
    assert backlog.runs()[name] >= 1
    stop(process)


@pytest.mark.nightly
def test_subjects_take_nothing_from_each_other(backlog: Backlog) -> None:
    """An input that either subject needs stays, and one that neither needs is removed."""
    backlog.fill([*stored(STORED), b"stored for the twin n77"])
    process = backlog.start("slow@twin")
    reach(process, lambda: not backlog.open | backlog.open_to("twin"))
    stop(process)
    left = [path.read_bytes() for path in backlog.folder.iterdir()]
    numbers = {int(data[-2:]) for data in left if b" n" in data}
    assert numbers - {NEEDS} == {*range(NEEDS), 77}, "a mutation may reach the last branch"
    assert len([data for data in left if re.fullmatch(rb"stored \w+", data)]) <= 2


@pytest.mark.integration
@pytest.mark.core
def test_a_damaged_input_is_not_run_but_named(backlog: Backlog) -> None:
    """The first process that reads the input detects the damage, and the run continues."""
    name = backlog.fill([b"stored whole"])[0]
    (backlog.folder / name).write_bytes(b"stored rotten")
    process = backlog.start()
    reach(process, lambda: not (backlog.folder / name).exists())
    output = stop(process)
    assert f"{name}: its content does not match the hash in its name; moved to" in output
    assert name_of(b"stored rotten") not in backlog.runs()


@pytest.mark.nightly
def test_every_worker_gets_the_needed_inputs(backlog: Backlog) -> None:
    """Only one worker measures the inputs, and the other loads the useful ones."""
    backlog.fill(stored(STORED))
    process = backlog.start("--jobs", "2")
    ends = needed_ends()

    def all_have_all() -> bool:
        if backlog.open:
            return False
        had = collections.defaultdict(set)
        for pid, data in backlog.log():
            had[pid].add(data)
        workers = [datas for datas in had.values() if b"mutation" in datas]
        if len(workers) != 2:
            return False
        # The search replaces some of the stored inputs with smaller ones.
        needed = {name for name, verdict in backlog.verdicts.items() if verdict == NEEDED}
        shared = {data for data in set.intersection(*workers) if name_of(data) in needed}
        return len(shared) == len(needed) and ends <= {data[-3:] for data in shared}

    reach(process, all_have_all)
    ends.add(b"n%02d" % NEEDS)
    backlog.fill([b"stored by hand n%02d" % NEEDS])
    reach(process, all_have_all)
    stop(process)


def test_failed_inputs_are_retried_later(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each run retries a few failing inputs, last of all and after the search has had time."""
    store, index = tmp_path / "store", CorpusIndex(tmp_path / "ledger")
    store.mkdir()
    inputs = [b"stored %d" % number for number in range(3 * AGAIN)]
    for data in inputs:
        (store / name_of(data)).write_bytes(data)
    verdicts = dict.fromkeys(map(name_of, inputs), SPENT)
    index.write(verdicts | {name_of(inputs[0]): CLAIMED})
    spec = Spec(*"jpcsf", store=str(store), index=str(tmp_path / "ledger"), measure=True)
    with (tmp_path / "said").open("wb") as said:
        soon = backlog_module.Backlog(spec, Channel(said.fileno()), 100)
        assert [item.data for item in soon.first()] == inputs[:1]
        assert [*soon.portion()] == []
        monkeypatch.setattr(backlog_module, "AGAIN_S", 0.0)
        late = backlog_module.Backlog(spec, Channel(said.fileno()), 100)
        assert [item.data for item in late.first()] == inputs[:1]
        again: list[str] = []
        while late.is_due() and len(again) < AGAIN:
            for item in late.portion():
                again.append(item.name)
                late.judge(item, SPENT)
    assert len(set(again)) == AGAIN
    assert {verdicts[name] for name in again} == {SPENT}
    assert again[0] in (tmp_path / "said").read_text(encoding="utf-8")


def test_failed_inputs_are_all_retried_at_once_on_changed_code(tmp_path: pathlib.Path) -> None:
    """One broken commit would otherwise exclude most of a corpus for many nights."""
    inputs = {b"stored %d" % number for number in range(3 * AGAIN)}
    for data in inputs:
        (tmp_path / name_of(data)).write_bytes(data)
    CorpusIndex(index := tmp_path / "index").write(dict.fromkeys(map(name_of, inputs), SPENT))
    spec = Spec(*"jpcsf", store=str(tmp_path), index=str(index), measure=True, is_changed=True)
    with (tmp_path / "sent").open("wb") as sent:
        waiting = backlog_module.Backlog(spec, Channel(sent.fileno()), 100)
        while waiting.is_loading:
            for item in waiting.portion():
                inputs.remove(item.data)
                waiting.judge(item, NEEDED)
    assert not inputs
