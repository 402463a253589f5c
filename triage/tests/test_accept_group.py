"""`triage accept --group`, and runs that find further IDs of a bug."""

import json

import pytest

from fuzzfarm.harness.crashes.store import crashes
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.triage.decisions import accepted_of
from fuzzfarm.triage.tests import test_file
from fuzzfarm.triage.tests.grouped_crashes import member
from fuzzfarm.triage.tests.stores import ran

hub, desk = test_file.hub, test_file.desk
SHOP = """
ORDERS = {b"no articles": {}, b"only a list": [], b"has no rows": {"articles": []}}

def first(name: bytes):
    articles = ORDERS.get(name, {"articles": [1]})["articles"]
    return articles[0]
"""


@pytest.fixture
def triage(desk, tmp_path, monkeypatch):
    """Return a function that runs `triage` in a project, and returns its code and output."""
    (tmp_path / "pyproject.toml").write_text("[tool.fuzzfarm]\n")
    monkeypatch.chdir(tmp_path)
    return lambda *words: ran(desk.capsys, *words, "--home", desk.home.root)


def accepted(desk):
    return set(accepted_of(crashes(desk.home)))


@pytest.mark.integration
def test_a_group_is_accepted_split_and_withdrawn(desk, triage, tmp_path):
    first, second, third = (member(desk.home, name).id for name in ("get", "hget", "zscore"))
    assert "2 more crashes; add --group" in triage("accept", first, "--reason", "rare")[2]
    assert accepted(desk) == {first}
    assert f"{third}  accepted with" in triage("accept", first, "--group", "--reason", "rare")[1]
    later = member(desk.home, "set").id
    assert accepted(desk) == {first, second, third}
    assert "nothing to undo" in triage("accept", later, "--undo")[2]
    triage("split", second)
    assert accepted(desk) == {first, third}
    assert triage("accept", third, "--group", "--undo")[0] == 0
    assert (accepted(desk), [*tmp_path.glob(".fuzzfarm/**/crash-*")]) == (set(), [])


def test_a_group_that_an_earlier_release_accepted_covers_only_its_members(desk, triage, tmp_path):
    first, second = (member(desk.home, name).id for name in ("get", "hget"))
    triage("accept", first, "--group", "--private", "--reason", "rare")
    file = tmp_path / ".fuzzfarm/resp/rulings.json"
    assert "out of range" not in file.read_text()
    record = json.loads(file.read_text())
    fields = {"severity": "wrong result", "is_possible": False, "checks": [], "evidence": ["ab"]}
    record["accepted_causes"] = [item | fields for item in record.pop("accepted_members")]
    file.write_text(json.dumps(record))
    member(desk.home, "set")
    assert accepted(desk) == {first, second}
    assert triage("accept", first, "--undo")[0] == 0
    assert accepted(desk) == set()


def night(farm, seed):
    """Run with one more seed, and return the exit code and the last event of each crash."""
    (farm.project / "seeds" / seed).write_text(seed)
    options = "--seeds", "seeds", "--executions", "5", "--jobs", "1", "--json"
    done = farm.fuzz("run", "shop:first", *options)
    events = map(json.loads, done.stdout.splitlines())
    found = (event for event in events if event["event"] == "CrashFound")
    return done.code, {event["title"].split()[0]: event for event in found}


@pytest.mark.nightly
def test_a_new_id_is_neither_accepted_nor_known_through_its_group(tmp_path):
    project = tmp_path / "project"
    (project / "seeds").mkdir(parents=True)
    (project / "pyproject.toml").write_text("[tool.fuzzfarm]\n")
    (project / "shop.py").write_text(SHOP)
    farm = Farm(tmp_path / "home", project)
    code, found = night(farm, "no articles")
    assert (code, set(found)) == (1, {"KeyError"})
    first = found["KeyError"]["crash"]
    assert farm.triage("accept", first, "--group", "--reason", "rare").code == 0

    code, found = night(farm, "only a list")
    assert (code, found["TypeError"]["new"], found["TypeError"]["accepted"]) == (1, True, "")

    assert farm.triage("accept", first, "--undo").code == 0
    code, found = night(farm, "has no rows")
    assert (code, found["IndexError"]["new"]) == (1, True)
