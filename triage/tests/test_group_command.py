"""`triage group` and `triage split` on a project in which one bug causes several crashes."""

import json

import pytest

from fuzzfarm.harness.crashes.cause_groups import traces
from fuzzfarm.harness.crashes.cause_groups.groups import groups_of
from fuzzfarm.harness.crashes.store import crashes
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.harness.workers.protocol.spectra import Spectrum
from fuzzfarm.triage.tests.stores import ran, stored

SUBJECT = """
    import os

    def number(word):
        if word.startswith(b"-"):
            return int(word[1:])  # the sign is lost
        return int(word)

    def evaluate(name, word):
        if name == b"fragile":
            if word != b"11":
                os._exit(9)
            return 0
        if name == b"square":
            return number(word) ** 2 + (word == b"7")
        return number(word) * {b"same": 1, b"double": 2}[name]

    def make():
        return evaluate
"""
CHECK = """
import re

from fuzzfarm.targets.toolkit.oracles import Violation

def read(data, subject):
    for name, word in re.findall(rb"(?m)^(same|double|square|fragile) (-?[0-9]{1,3})$", data):
        value = int(word)
        right = {b"same": value, b"double": 2 * value, b"square": value**2, b"fragile": 1}[name]
        if subject(name, word) != right:
            raise Violation(f"{name.decode()} is wrong")
"""
PASSING = tuple(
    b"%s %d" % (name, n) for name in (b"same", b"double", b"square") for n in range(10, 20)
)
FAILING = (b"square 3\nsame -4", b"double -5\nsquare 3", b"square 7")


@pytest.fixture
def farm(tmp_path):
    example = Example(SUBJECT, PASSING, CHECK)
    return Farm(tmp_path / "home", write_project(tmp_path / "project", {"sums": example}))


def imported(farm, inputs):
    folder = farm.project / "found"
    folder.mkdir()
    for number, data in enumerate(inputs):
        (folder / f"crash-{number:040}").write_bytes(data)
    assert farm.triage("import", "found", "--on", "sums").code == 0
    return Home(farm.home), list(crashes(Home(farm.home)))


@pytest.mark.integration
def test_tracing_joins_the_crashes_of_one_line(farm):
    home, found = imported(farm, [*FAILING, b"fragile 11"])
    assert len(groups_of(home, found)) == 4
    done = farm.triage("group")  # a variant of the last input ends the tracing process
    assert (done.code, done.stderr) == (0, "")
    assert "crashes: 4, of which 4 are traced; groups: 3 (4 before)" in done.stdout
    group = groups_of(home, found)[0]
    assert {crash.data for crash in group.members} == set(FAILING[:2])
    assert "like none of" in group.evidence[0]
    assert group.suspicious[0].code == "return int(word[1:])  # the sign is lost"
    assert group.suspicious[0].file == str(farm.project / "examples/sums/subject.py")


@pytest.mark.integration
@pytest.mark.core
def test_a_split_takes_a_crash_out_of_its_group(farm):
    _, (one, _) = imported(farm, FAILING[:2])
    assert "groups: 1 " in farm.triage("group").stdout
    assert farm.triage("split", one.id, "--reason", "another cause").code == 0
    assert "groups: 2 " in farm.triage("group").stdout
    decided = json.loads((farm.project / "examples/sums/corpus/rulings.json").read_text())
    assert (decided["format"], decided["split"]) == (1, [])
    assert farm.triage("split", one.id, "--undo").code == 0
    assert "groups: 1 " in farm.triage("group").stdout


@pytest.mark.integration
def test_a_subject_that_does_not_load_is_reported(farm):
    imported(farm, FAILING)
    (farm.project / "examples/sums/subject.py").write_text("raise OSError('no disk')")
    done = farm.triage("group")
    assert done.code == 3
    assert "cannot be traced" in done.line


@pytest.mark.integration
def test_an_import_brings_the_newest_spectrum(tmp_path, capsys):
    homes = [open_home(tmp_path / name) for name in ("old", "new", "damaged", "merged")]
    for time_s, home in enumerate(homes[:3]):
        crash = stored(home)
        traces.save(
            home, crash, traces.StoredSpectrum(Spectrum(passing=time_s), "8.1.0", "", time_s)
        )
    (homes[2].crash(crash.id) / traces.FILE).write_text("{")
    for source in (homes[0], homes[1], homes[0], homes[2]):
        assert ran(capsys, "import", source.root, "--home", homes[3].root)[0] == 0
    assert traces.load(homes[3], crash).spectrum.passing == 1


@pytest.mark.integration
def test_tracing_stops_at_the_time_limit(farm):
    imported(farm, FAILING[:1])
    (farm.project / "examples/sums/subject.py").write_text("import time\ntime.sleep(600)")
    done = farm.triage("group", "--seconds", "1")
    assert (done.code, "the time ran out with 1 left" in done.stderr) == (1, True), done.stderr
