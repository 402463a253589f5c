"""Crashes follow their subject to a new name, and are shared only where the faulty code is."""

import dataclasses
import importlib
import json
import shutil
import time

import pytest

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.crashes import attribution, rulings, store, subject_identity
from fuzzfarm.harness.crashes.lifecycle import Trial
from fuzzfarm.harness.crashes.rulings import Accepted, Rulings
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.pyfunction import definitions
from fuzzfarm.targets.kit import lineage
from fuzzfarm.targets.support.source import locating
from fuzzfarm.triage import acceptances
from fuzzfarm.triage.tests.filing import Desk, occurrence
from fuzzfarm.triage.tests.test_file import hub
from fuzzfarm.triage.tests.user_project import commit, only_crash, write

__all__ = ["hub"]

pytestmark = pytest.mark.integration  # they all run Git

OLD, OTHER = "depot.text:digest", "depot.other:shorten"
DIGEST = """def digest(sql):
    words = sql.split()
    return " ".join(words[: int(len(sql))])
"""
SHORTEN = "def shorten(statement):\n    return statement\n"
WRONG = Failure("oracle", "Violation", "sql: a literal is left", "sql: a literal is left")
SHORT = ("--executions", "150", "--jobs", "1")


def raised_in(code, statement="int(text)"):
    module, function = code.split(":")
    frame = Frame(module, function, 3, statement=statement, source=statement)
    return Failure("exception", "ValueError", "invalid literal", frames=(frame,))


def setting(*codes, target="sql"):
    return {"pyproject.toml": f"[tool.fuzzfarm.subjects]\n{target} = {json.dumps(codes)}\n"}


class Depot:
    """A project in the working directory, whose failures are stored without running it."""

    def __init__(self, folder):
        self.root, self.home = folder / "project", open_home(folder / "home")
        files = {"depot/__init__.py": "", "depot/text.py": DIGEST, "depot/other.py": SHORTEN}
        commit(write(self.root, files | setting(OLD)), "Begin")

    def edit(self, files, history="committed"):
        write(self.root, files)
        if history == "shallow":
            shutil.rmtree(self.root / ".git")
        if history != "uncommitted":
            commit(self.root, "Edit")
        importlib.invalidate_caches()
        for module in (lineage, definitions, locating, subject_identity):  # as in a new command
            for value in vars(module).values():
                if hasattr(value, "cache_clear"):
                    value.cache_clear()

    def move(self, code, history="committed"):
        module, function = code.split(":")
        (self.root / "depot/text.py").unlink()
        source = {f"{module.replace('.', '/')}.py": DIGEST.replace("digest", function)}
        self.edit(source | setting(code), history)

    def record(self, code, failure=WRONG, *, is_older=False):
        package = code.partition(":")[0].partition(".")[0]
        seen = dataclasses.replace(
            occurrence(target="sql", check="total", subject=f"code://{code}", failure=failure),
            package=package,
            own=(package,),
            subject_version=None,
            source="0123456789ab",
        )
        if is_older:
            return store.absorb(self.home, store.of(seen))[0]
        return store.record(self.home, attribution.attributed(seen, discover().found["sql"]))[0]

    @property
    def decisions(self):
        return rulings.place(discover().found["sql"])

    def accept(self, crash, *, is_older=False):
        decided = Rulings((Accepted(crash.id, crash.package, crash.title, "later"),))
        if not is_older:
            decided = acceptances.with_subjects(decided, crash)
        rulings.write(self.decisions, decided)
        commit(self.root, "Accept")

    def accepts(self, crash):
        return rulings.read(self.decisions).acceptance(crash) is not None

    def lose_state(self):
        shutil.rmtree(self.home.root)
        open_home(self.home.root)


@pytest.fixture
def depot(tmp_path, monkeypatch):
    made = Depot(tmp_path)
    monkeypatch.chdir(made.root)
    monkeypatch.delenv("FUZZ_DECISIONS", raising=False)
    return made


@pytest.mark.parametrize("history", ["committed", "uncommitted", "shallow"])
@pytest.mark.parametrize("new", ["depot.wire:digest", "depot.text:outline", "loose:outline"])
@pytest.mark.parametrize("failure_of", [raised_in, lambda _: WRONG], ids=["raises", "wrong"])
def test_a_crash_and_its_acceptance_follow(depot, history, new, failure_of):
    crash = depot.record(OLD, failure_of(OLD))
    depot.accept(crash)
    depot.move(new, history)
    selected = select(["sql"], discover())[0]
    assert subject_identity.earlier_names(selected, depot.home) == (f"code://{OLD}",)
    assert subject_identity.was_seen_on(crash, selected)
    assert subject_identity.followed(crash).example.selection.endswith(new)
    for count in (2, 3):
        depot.record(new, failure_of(new))
        assert [(one.id, one.count) for one in store.crashes(depot.home)] == [(crash.id, count)]
    depot.lose_state()
    assert not depot.accepts(depot.record(OTHER, failure_of(OTHER)))
    assert depot.accepts(depot.record(new, failure_of(new)))


@pytest.mark.parametrize("failure_of", [raised_in, lambda _: WRONG], ids=["raises", "wrong"])
def test_git_alone_gives_the_earlier_id(depot, failure_of):
    crash = depot.record(OLD, failure_of(OLD))
    depot.lose_state()
    depot.move("loose:outline")
    assert crash.id in depot.record("loose:outline", failure_of("loose:outline")).aliases
    base = Changes(depot.root, "main", commit="HEAD^")
    assert subject_identity.name_on_base(select(["sql"], discover())[0], base) == OLD


@pytest.mark.parametrize("removed", [{}, {"depot/text.py": ""}], ids=["kept", "removed"])
def test_another_function_is_no_successor(depot, removed):
    crash = depot.record(OLD)
    depot.edit(setting(OTHER) | removed)
    assert subject_identity.followed(crash) == crash
    assert depot.record(OTHER).id != crash.id
    base = Changes(depot.root, "main", commit="HEAD^")
    assert subject_identity.name_on_base(select(["sql"], discover())[0], base) == OTHER


def test_a_remaining_entry_is_no_successor_in_a_shallow_clone(depot):
    crash = depot.record(OLD)
    depot.edit(setting(OLD, OTHER))
    crash = store.follow(depot.home, crash)
    depot.edit(setting(OTHER) | {"depot/text.py": ""}, "shallow")
    assert subject_identity.followed(crash) == crash


@pytest.mark.core
def test_subjects_share_only_the_crashes_of_shared_code(depot):
    depot.edit({"depot/__init__.py": "from .text import digest", "depot/text.py": DIGEST + SHORTEN})
    assert depot.record(OLD).id == depot.record("depot:digest").id != depot.record(OTHER).id
    statement = 'text.encode("ascii").index(MARK)'
    shared = depot.record(OLD, raised_in(OLD, statement))
    assert depot.record(OTHER, raised_in(OLD, statement)).id == shared.id
    for _ in range(2):
        neighbour = depot.record("depot.text:shorten", raised_in("depot.text:shorten", statement))
        assert neighbour.fingerprint == shared.fingerprint
        assert shared.id not in (neighbour.id, *neighbour.aliases)


@pytest.mark.parametrize("has_state", [True, False])
def test_an_id_without_a_subject_stays_with_its_own(depot, has_state):
    crash = depot.record(OLD, is_older=True)
    depot.accept(crash, is_older=True)
    depot.edit(setting(OLD, OTHER))
    if not has_state:
        depot.lose_state()
    assert not depot.accepts(depot.record(OTHER))
    assert depot.accepts(depot.record(OLD))
    assert store.load(depot.home, crash.id).subjects == (f"code://{OLD}",)


@pytest.mark.parametrize("is_older", [True, False])
def test_an_issue_stays_with_its_subject_without_state_or_history(depot, is_older, hub, capsys):
    desk = Desk(hub, depot.home, capsys)
    depot.record(OLD, is_older=is_older)
    desk.file()
    depot.lose_state()
    depot.move("depot.wire:digest", "shallow")
    other, own = depot.record(OTHER), depot.record("depot.wire:digest")
    output = desk.file()
    assert len(hub.issues) == 2, output
    assert own.id in hub.issues[1]["body"]
    assert other.id not in hub.issues[1]["body"]
    passed = Trial(None, time.time(), 0, 10, source="ba9876543210")
    store.change(depot.home, own.id, lambda known: store.tried(known, passed))
    desk.file()
    assert desk.ours == [(1, "closed"), (2, "open")]


RESOLVER = """import os


def resolve(root, url_path):
    if "%" in url_path:
        return {}[url_path]
    file = os.path.realpath(os.path.join(root, url_path.replace("\\0", "").lstrip("/")))
    return file
"""


@pytest.mark.nightly
def test_all_commands_follow_a_subject(tmp_path):
    files = {"depot/__init__.py": "", "depot/disk.py": RESOLVER, ".gitignore": "__pycache__"}
    root = write(tmp_path / "project", files | setting("depot.disk:resolve", target="path"))
    commit(root, "Begin")
    farm = Farm(tmp_path / "home", root)
    assert farm.fuzz("run", "path:contain", *SHORT).code == 1
    before = farm.crashes
    (raised,) = (name for name in before if "KeyError" in before[name]["title"])
    assert any(crash["kind"] == "oracle" for crash in before.values())
    (root / "depot/disk.py").unlink()
    source = RESOLVER.replace("resolve", "find")
    write(root, {"depot/static.py": source} | setting("depot.static:find", target="path"))
    fresh = Farm(tmp_path / "fresh", root)
    assert fresh.fuzz("gate", "path:contain", "--base", "HEAD", *SHORT).code == 0
    assert farm.fuzz("replay", raised).code == 1
    assert "depot.static" in farm.triage("export", raised, "--format", "pytest").stdout
    shutil.copytree(farm.home, tmp_path / "copy")
    copy = Farm(tmp_path / "copy", root)
    assert copy.triage("minimize", raised, "--jobs", "1").code == 0
    assert copy.crashes[raised]["state"] == "minimized"
    assert farm.fuzz("run", "path:contain", *SHORT, "--fail-on", "new,regressed").code == 0
    assert farm.crashes.keys() == before.keys()
    (history,) = farm.home.glob("corpus/path/.claims/*/.*static*.history")
    assert len(json.loads(history.read_text())["runs"]) == 2
    fixed = source.replace("{}[url_path]", "None").replace('"%" in', '".." in url_path or "%" in')
    write(root, {"depot/static.py": fixed})
    farm.triage("verify", raised, "--times", "1", "--executions", "0")
    assert farm.crashes[raised]["state"] == "fixed"
    write(root, {"depot/static.py": source.replace("{}[url_path]", "1 / 0")})
    assert fresh.fuzz("gate", "path:contain", "--base", "HEAD", *SHORT).code == 1


FUNCTION = "def first(data: bytes):\n    rest = data.strip()\n    return rest[0]\n"
HARNESS = f"import sys, atheris\n{FUNCTION}atheris.Setup(sys.argv, first)\natheris.Fuzz()\n"


@pytest.mark.parametrize(
    ("source", "selection"), [(FUNCTION, "rows:first"), (HARNESS, "rows.py")], ids=["name", "file"]
)
def test_the_fix_of_a_renamed_function_or_harness_is_verified(tmp_path, source, selection):
    root = write(tmp_path / "project", {"rows.py": source, "pyproject.toml": ""})
    commit(root, "Begin")
    farm = Farm(tmp_path / "home", root)
    farm.fuzz("run", selection, *SHORT)
    crash = only_crash(farm)
    (root / "rows.py").unlink()
    source = source.replace("first", "head")
    for text, state in ((source, "confirmed"), (source.replace("[0]", "[:1]"), "fixed")):
        commit(write(root, {"cells.py": text}), state)
        done = farm.triage("verify", crash, "--times", "1", "--executions", "0")
        code = 0 if state == "fixed" else 1
        assert (done.code, farm.crashes[only_crash(farm)]["state"]) == (code, state), done
